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
		if err := checkDropped(l, r); err != nil {
			return "", err
		}
		if err := n.checkShardCount(len(l.Shards) + 1); err != nil {
			return "", err
		}
		if err := n.Status(ctx).CheckAllReady(); err != nil {
			return "", err
		}
		if err := n.replaceLayout(ctx, l, n.balanceAndFound(l, l.Grow(n.control.name, 1).With(r.Shard))); err != nil {
			return "", err
		}
	}
	return r.Shard + " is added", n.checkSettled()
}

func (n *Node) dropShard(ctx context.Context, r wire.Request) (string, error) {
	if r.Shard == n.control.name {
		return "", fmt.Errorf("%s is the control shard, and cannot be dropped", r.Shard)
	}
	l := n.opts.Layout()
	if err := checkDropped(l, r); err != nil && l.Find(r.Shard) != nil {
		return "", err
	}
	return r.Shard + " is dropped", n.replaceLayout(ctx, l, l.Without(r.Shard))
}

// checkDropped refuses a request that was made for an earlier shard of that name.
func checkDropped(l placement.Layout, r wire.Request) error {
	if r.Dropped != nil && *r.Dropped != l.Dropped[r.Shard] {
		return fmt.Errorf("%s was dropped after this request was made: try again", r.Shard)
	}
	return nil
}

// removeShard drains a shard and drops it, and then spreads the others.
func (n *Node) removeShard(ctx context.Context, r wire.Request) (string, error) {
	switch l := n.opts.Layout(); {
	case r.Shard == n.control.name:
		return "", fmt.Errorf("%s is the control shard, and cannot be removed", r.Shard)
	case l.Find(r.Shard) == nil && !r.Again:
		return "", fmt.Errorf("there is no shard %.100q: `metaq cluster status` lists them", r.Shard)
	}
	return n.rebalance(ctx, wire.Request{Shard: r.Shard, Discard: r.Discard, Again: r.Again, DryRun: r.DryRun})
}

// ShrinkRequest is a request to reduce the cluster to a number of shards, or to remove one named shard.
type ShrinkRequest struct {
	Shard                  string
	Shards                 int
	Discard, Again, DryRun bool
}

// shrink is the part of a rebalance that removes shards. Without a report and an error, the rebalance goes on.
func (n *Node) shrink(ctx context.Context, r wire.Request, now int) (report string, err error) {
	switch err := n.checkShardCount(r.Shards); {
	case err != nil:
		return "", err
	case r.Shard == "" && (r.Shards == 0 || n.opts.Shrink == nil && r.Shards >= now):
		return "", nil
	case n.opts.Shrink == nil:
		return "", errors.New("this cluster cannot remove shards")
	}
	report, waiting, err := n.opts.Shrink(ctx, ShrinkRequest{r.Shard, r.Shards, r.Discard, r.Again, r.DryRun})
	switch {
	case err != nil && !n.control.state().Leading:
		return "", wire.ErrNoLeader
	case waiting:
		return "", wire.Pending(report)
	}
	return report, err
}

// Forget durably removes a dropped shard from this node's record.
func (n *Node) Forget(name string) error {
	n.RecordFailure(name, nil)
	return n.commit(func(r *noderecord.Record) {
		r.Shards = maps.Clone(r.Shards)
		delete(r.Shards, name)
	})
}
