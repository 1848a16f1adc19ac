package server

import (
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

// openBackups creates the use cases of backups.
func (n *Server) openBackups() *backup.Service {
	return backup.New(n.router, backup.Options{
		Format: func() int {
			if n.data == nil {
				return daemon.FormatVersion
			}
			return n.data.Format()
		},
		Names: func() map[string]map[string]string {
			if n.cluster != nil {
				return nil
			}
			return n.names.State().KV
		},
		Identity: func() (string, map[string]int) {
			epochs := map[string]int{}
			for i, s := range shards.Layout(n.broker).Shards {
				if i > 0 {
					epochs[s.Name] = s.Epoch
				}
			}
			return n.nodeRecord.Cluster, epochs
		},
	})
}

// checkRestored refuses to run only the first shard of a restored folder.
func (n *Server) checkRestored(folder string) error {
	if len(n.nodeRecord.Shards) == 0 {
		return nil
	}
	return fmt.Errorf("data folder %s was restored with %d shards, which one server runs as a cluster of one node: add --join HOST:%d --set join-nodes=1, "+
		"with a host that later nodes can reach; nothing was changed", folder, len(n.nodeRecord.Shards)+1, n.opts.Settings.BrokerPort)
}

// warnOfCopy logs what is blocked in a restored cluster until its release.
func (n *Server) warnOfCopy() {
	if r := backups.Restored(n.broker.Records); r.AwaitsRelease() {
		n.log.Warn("this is a restored copy", "backup", r.Backup, "missing_after", r.At, "held", strings.Join(r.DescribeBlocked(), "; "))
	}
}
