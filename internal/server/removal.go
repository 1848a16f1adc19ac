package server

import (
	"context"
	"maps"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/usecases/removal"
)

// openRemoval creates the service that removes shards. It works while this node leads the control shard.
func (n *Server) openRemoval() {
	n.removal = removal.New(removal.Options{
		Control: n.broker, Manage: n.manage, Operator: n.cluster.Operator, Log: daemon.Throttle(n.log, refusedEvery),
		Layout:    func() placement.Layout { return shards.Layout(n.broker).Clone() },
		Save:      n.saveLayout,
		Changed:   func() <-chan struct{} { return shards.LayoutChanged(n.broker) },
		DrainTime: func() time.Duration { return n.settings().ShardDrainTime },
	})
	n.broker.AddDuty(broker.Duty{Begin: func(context.Context) error { return nil }, Run: n.removal.Run})
}

// forgetShard deletes the settings of one shard, so that a later shard of the name does not inherit them.
func (n *Server) forgetShard(ctx context.Context, name string) error {
	if err := n.names.ClearWipe(name); err != nil {
		return err
	}
	select {
	case n.storing <- struct{}{}:
		defer func() { <-n.storing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	all := n.storedOverrides()
	before := len(all)
	maps.DeleteFunc(all, func(key string, _ daemon.Override) bool { _, on := parseShardKey(key); return on == name })
	if len(all) == before {
		return nil
	}
	return n.broker.StoreOverrides(ctx, all.list())
}
