package shards

import (
	"context"
	"errors"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// start sets u.stop, and returns the function that runs the unit.
func (u *unit) start(ctx context.Context) func() error {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	u.stop = func() { cancel(); <-ended }
	return func() error {
		defer close(ended)
		defer cancel()
		return u.run(ctx)
	}
}

// dropUnits deletes what this node has of the shards that were dropped, and reports whether all of it is gone. It is for Run.
func (h *Host) dropUnits() (done bool) {
	l := Layout(h.opts.Control)
	h.unroute(l)
	done = true
	for name, epoch := range l.Dropped {
		// A newer epoch belongs to a layout that this replica of the control shard has yet to apply again.
		if recorded := h.opts.Node.ShardRecord(name); l.Find(name) != nil || recorded == (noderecord.ShardRecord{}) || recorded.Epoch > epoch {
			continue
		}
		if err := h.drop(name); err != nil {
			h.opts.Log.Warn("a shard that was dropped is not deleted yet; it is tried again", "shard", name, "error", err)
			done = false
		}
	}
	return done
}

func (h *Host) drop(name string) error {
	h.closeUnit(name)
	if err := shard.Erase(h.opts.Broker(name).Shard); err != nil {
		return err
	}
	h.opts.Log.Info("the shard was dropped, and its replica is deleted", "shard", name)
	return h.opts.Node.Forget(name)
}

// closeUnit closes the replica and the port of a shard, if this node has them. It is for Run.
func (h *Host) closeUnit(name string) {
	u := h.removeUnit(name)
	if u == nil {
		return
	}
	if u.stop != nil {
		u.stop()
	}
	if err := errors.Join(u.closeReplica(), u.port.Close()); err != nil {
		u.log.Warn("the shard was not closed in order", "error", err)
	}
}

// removeUnit takes a shard out of the list; nil if it is not there.
func (h *Host) removeUnit(name string) *unit {
	h.adding.Lock()
	defer h.adding.Unlock()
	all, i := h.all(), slices.Index(h.unitNames(), name)
	if i < 0 {
		return nil
	}
	h.units.Store(new(slices.Delete(slices.Clone(all), i, i+1)))
	return all[i]
}
