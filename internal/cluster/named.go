package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/placement"
)

// AddShard returns when the cluster has a shard of that name, and all shards are in place.
func (o Operator) AddShard(ctx context.Context, name string) error {
	_, err := o.await(ctx, request{Op: opAddShard, Shard: name})
	return err
}

// DropShard removes a shard with all its messages. Each node deletes its replica when it learns of that.
func (o Operator) DropShard(ctx context.Context, name string) error {
	_, err := o.await(ctx, request{Op: opDropShard, Shard: name})
	return err
}

func (n *Node) addShard(ctx context.Context, r request) (string, error) {
	l := n.opts.Layout()
	if l.Find(r.Shard) == nil {
		if len(l.Shards) >= placement.MaxShards {
			return "", fmt.Errorf("the cluster has %d shards, which is the limit", placement.MaxShards)
		}
		if err := n.Status(ctx).checkAllReady(); err != nil {
			return "", err
		}
		if err := n.replaceLayout(ctx, l, n.place(l, l.Grow(n.control.name, 1).With(r.Shard))); err != nil {
			return "", err
		}
	}
	return r.Shard + " is added", n.settled()
}

func (n *Node) dropShard(ctx context.Context, r request) (string, error) {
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
func (n *Node) shrink(ctx context.Context, r request, now int) (report string, err error) {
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
		return "", errNoLeader
	case waiting:
		return "", pending(report)
	}
	return report, err
}

// checkAllReady says which voter keeps shards from being placed.
func (s Status) checkAllReady() error {
	if i := slices.IndexFunc(s.Nodes, func(s NodeStatus) bool { return s.joins() || !s.Learner && !s.Standby && !s.counts() }); i >= 0 {
		return fmt.Errorf("%s is not ready, and shards are placed only when all nodes are: start it, wait for it or remove it", s.Nodes[i].Address)
	}
	return nil
}

// Forget removes what this node has noted of a shard that was dropped, durably.
func (n *Node) Forget(name string) error {
	n.NoteFailure(name, nil)
	return n.commit(func(r *Record) {
		r.Shards = maps.Clone(r.Shards)
		delete(r.Shards, name)
	})
}
