package server

import (
	"path/filepath"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/spool"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// openSpoolFiles finds what earlier runs have left in the spool.
func (n *Server) openSpoolFiles(data string) (err error) {
	if n.spoolFiles, err = spool.Open(n.opts.Disk, filepath.Join(data, daemon.SpoolFolder)); err == nil {
		n.closers = append(n.closers, n.spoolFiles.Close)
	}
	return err
}

// openSpool creates the service of the spool. REQUIRES: the router.
func (n *Server) openSpool() {
	o := spooling.Options{Router: n.router, Spool: n.spoolFiles, Limit: func() int64 { return n.settings().SpoolBytes }, Log: n.log}
	o.Descends = func(id string) bool {
		restore := backups.Restored(n.broker.Records)
		return id == n.nodeRecord.Cluster || slices.Contains(n.nodeRecord.Former, id) || restore != nil && id == restore.Cluster
	}
	if n.cluster != nil {
		o.IsMember = n.cluster.IsMember
		o.Self, o.Nodes = n.cluster.Self().Address, func() map[string]uint64 {
			ids, heard := map[string]uint64{}, n.cluster.Heard()
			for _, m := range n.cluster.Members() {
				ids[m.Address] = 0
				if slices.Contains(heard, m.ID) {
					ids[m.Address] = m.ID
				}
			}
			return ids
		}
	}
	n.spool = spooling.New(o)
}

// spoolKeeper gives the classic handlers access to the spool, which is created after the first handler.
type spoolKeeper struct{ n *Server }

// CutOff implements spooled.Keeper.
func (k spoolKeeper) CutOff(shard string) bool { return k.n.spool.CutOff(shard) }

// Keep implements spooled.Keeper.
func (k spoolKeeper) Keep(shard string, c *broker.Caller, r *sending.Request, done func(*sending.Sent, error)) {
	k.n.spool.Keep(shard, c, r, done)
}

// refreshRoute is classic.Options.Proxy.RefreshRoute. Only the leader's name server follows the topics by itself.
func (n *Server) refreshRoute(topic string) (available bool) {
	if available = slices.ContainsFunc(n.Shards(), func(shard string) bool { return n.broker.Spooled.Available([]byte(topic), shard) }); available {
		n.names.LocalTopicChanged(topic)
	}
	return available
}
