package server

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// repairLog is what a single server has repaired since its start. A node of a cluster keeps that in its record.
type repairLog struct {
	mu   sync.Mutex
	list noderecord.Repairs
}

// repairRecorder returns the [shard.Options.Repaired] of a shard.
func (n *Server) repairRecorder(name string) func(shard.Repair) {
	return func(r shard.Repair) {
		repair := noderecord.Repair{Shard: name, Part: string(r.Part), Count: max(r.Count, 1), Bytes: r.Bytes, Time: time.Now().UTC(), Cause: r.Cause}
		if n.cluster != nil {
			n.cluster.RecordRepair(repair)
			return
		}
		n.repaired.mu.Lock()
		defer n.repaired.mu.Unlock()
		n.repaired.list = n.repaired.list.With(repair)
	}
}

// repairs returns what this node has repaired.
func (n *Server) repairs() noderecord.Repairs {
	if n.cluster != nil {
		return n.cluster.Repairs()
	}
	n.repaired.mu.Lock()
	defer n.repaired.mu.Unlock()
	return n.repaired.list
}
