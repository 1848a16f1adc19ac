package server

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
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

// repairsOf returns what this node has repaired in a shard, the most recent last.
func (n *Server) repairsOf(name string) (list []sample.Repair) {
	n.repaired.mu.Lock()
	all := n.repaired.list
	n.repaired.mu.Unlock()
	if n.cluster != nil {
		all = n.cluster.Repairs()
	}
	for _, r := range all {
		if r.Shard == name {
			list = append(list, sample.Repair{Part: r.Part, Count: r.Count, Bytes: r.Bytes, Time: r.Time, Cause: r.Cause})
		}
	}
	return list
}

// recentRepair returns the last repair in a shard; zero unless it is recent.
func (n *Server) recentRepair(name string) sample.Repair {
	if list := n.repairsOf(name); len(list) > 0 && time.Since(list[len(list)-1].Time) < sample.Recent {
		return list[len(list)-1]
	}
	return sample.Repair{}
}
