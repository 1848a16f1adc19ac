package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

func (n *Node) addShard(ctx context.Context, r wire.Request) (string, error) {
	l := n.opts.Layout()
	if l.Find(r.Shard) == nil {
		if len(l.Shards) >= placement.MaxShards {
			return "", fmt.Errorf("the cluster has %d shards, which is the limit", placement.MaxShards)
		}
		if err := n.Status(ctx).CheckAllReady(); err != nil {
			return "", err
		}
		if err := n.replaceLayout(ctx, l, n.place(l, l.Grow(n.control.name, 1).With(r.Shard))); err != nil {
			return "", err
		}
	}
	return r.Shard + " is added", n.settled()
}

func (n *Node) dropShard(ctx context.Context, r wire.Request) (string, error) {
	if r.Shard == n.control.name {
		return "", fmt.Errorf("%s is the control shard, and cannot be dropped", r.Shard)
	}
	l := n.opts.Layout()
	return r.Shard + " is dropped", n.replaceLayout(ctx, l, l.Without(r.Shard))
}

// Shrinking asks for a cluster with at most so many shards.
type Shrinking struct {
	Shards                 int
	Discard, Again, DryRun bool
}

// shrink is the part of a rebalance that removes shards. Without a report and an error, the rebalance goes on.
func (n *Node) shrink(ctx context.Context, r wire.Request, now int) (report string, err error) {
	switch {
	case r.Shards < 0 || r.Shards > placement.MaxShards:
		return "", fmt.Errorf("1 to %d shards are possible, not %d", placement.MaxShards, r.Shards)
	case r.Shards == 0, n.opts.Shrink == nil && r.Shards >= now:
		return "", nil
	case n.opts.Shrink == nil:
		return "", errors.New("this cluster cannot remove shards")
	}
	report, waiting, err := n.opts.Shrink(ctx, Shrinking{r.Shards, r.Discard, r.Again, r.DryRun})
	switch {
	case err != nil && !n.control.state().Leading:
		return "", wire.ErrNoLeader
	case waiting:
		return "", wire.Pending(report)
	}
	return report, err
}

// Forget removes what this node has noted of a shard that was dropped, durably.
func (n *Node) Forget(name string) error {
	n.NoteFailure(name, nil)
	return n.commit(func(r *noderecord.Record) {
		r.Shards = maps.Clone(r.Shards)
		delete(r.Shards, name)
	})
}
