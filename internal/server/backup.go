package server

import (
	"fmt"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/backup"
)

// openBackups makes the use cases of backups.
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
	})
}

// checkRestored refuses to run only the first shard of a restored folder.
func (n *Server) checkRestored(folder string) error {
	if len(n.place.Shards) == 0 {
		return nil
	}
	return fmt.Errorf("data folder %s was restored with %d shards, which one server runs as a cluster of one node: add --join HOST:%d --set join-nodes=1, "+
		"with a host that later nodes can reach; nothing was changed", folder, len(n.place.Shards)+1, n.opts.Settings.BrokerPort)
}
