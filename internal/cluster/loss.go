package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// Each voter in an election that may have lost entries saves the loss in its record, and other nodes copy the loss from there. So the loss
// is shown even without a majority.

const lossShown = 30 * 24 * time.Hour

// reportLoss records the loss of entries that this replica has detected, if the loss is new.
func (r *Replica) reportLoss() {
	sh := r.shard.Load()
	found := sh.Status().Loss
	if found == r.reported {
		return
	}
	record := r.node.record.Load()
	l := noderecord.Loss{Shard: r.name, Epoch: record.Shards[r.name].Epoch, Elected: time.UnixMilli(found.Elected).UTC(), Entry: found.Entry, Position: int64(found.End)}
	if until, ok := record.Restored[r.name]; ok { // the restore has written entries of its own
		l.Written = until
	} else if ms := found.Written(sh.Log()); ms != 0 {
		l.Written = time.UnixMilli(ms).UTC()
	}
	if r.node.saveLosses(l) {
		r.reported = found
	}
}

// mayDiscardDiverged reports whether a replica may give up the applied entries that its leader lacks. Unless their loss is reported, an
// operator decides.
func (r *Replica) mayDiscardDiverged(layout placement.Layout) bool {
	n := r.node
	if !slices.ContainsFunc(recentLosses(n.record.Load().Losses, nil, layout), func(l noderecord.Loss) bool { return l.Shard == r.name }) {
		n.opts.Throttled.Warn("this replica has applied entries that its leader lacks, and waits for the report of their loss. "+
			"If `metaq cluster status` shows none, keep this data folder, and start the node with an empty one", "shard", r.name)
		return false
	}
	n.opts.Log.Warn("this replica has applied entries that the voters have lost, so it takes a snapshot", "shard", r.name)
	return true
}

// saveLosses adds losses to the node's record, and reports whether they are on the disk.
func (n *Node) saveLosses(losses ...noderecord.Loss) bool {
	if len(losses) == 0 {
		return true
	}
	err := n.commit(func(r *noderecord.Record) {
		r.Losses = noderecord.MergeLosses(r.Losses, losses)
		for _, l := range losses {
			if _, ok := r.Restored[l.Shard]; ok {
				r.Restored = maps.Clone(r.Restored)
				delete(r.Restored, l.Shard)
			}
		}
	})
	if err != nil {
		n.showLosses(losses)
		n.opts.Throttled.Warn("the report of a possible loss cannot be saved; it is tried again", "error", err)
	}
	return err == nil
}

// showLosses adds losses to the record in memory, so that the status has them and other nodes save them. No crash takes a loss back.
func (n *Node) showLosses(losses []noderecord.Loss) {
	n.saving.Lock()
	defer n.saving.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	r := *n.record.Load()
	r.Losses = noderecord.MergeLosses(r.Losses, losses)
	n.record.Store(&r)
}

// recentLosses computes Status.Losses. A shard that is added again does not inherit the losses of an earlier shard of the same name.
func recentLosses(own []noderecord.Loss, found map[uint64]surveyResult, layout placement.Layout) []noderecord.Loss {
	all := slices.Clone(own)
	for _, s := range found {
		if s.err == nil {
			all = noderecord.MergeLosses(all, s.Losses)
		}
	}
	return slices.DeleteFunc(all, func(l noderecord.Loss) bool {
		return time.Since(l.Elected) > lossShown || l.Epoch > 0 && l.Epoch < layout.FirstEpoch(l.Shard) && layout.Find(l.Shard) != nil
	})
}
