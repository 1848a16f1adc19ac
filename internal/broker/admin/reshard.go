package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// This file keeps the order of keys while shards are added and removed.

// needingOrder names those of the chosen topics whose keys have to move in steps.
func (a *Admin) needingOrder(ctx context.Context, chosen func(*entry.Topic) bool) (names []string) {
	topics, _, _ := a.f.Registry.Topics()
	topics = slices.DeleteFunc(slices.Clone(topics), func(t entry.Topic) bool { return !chosen(&t) })
	needs := a.orderNeeds(ctx, slices.Clone(topics)...)
	for i := range topics {
		if need, movable := needs[topics[i].Name]; movable && (need != NoOrder || IsOrdered(&topics[i])) {
			names = append(names, topics[i].Name)
		}
	}
	return names
}

// ConfineOrdered keeps the topics that are on all shards and need their order from spreading to a new shard, and returns their names.
func (a *Admin) ConfineOrdered(ctx context.Context) ([]string, error) {
	shards := a.allShards()
	names := a.needingOrder(ctx, func(t *entry.Topic) bool { return a.confineCommand(t, shards) != nil })
	if len(names) == 0 {
		return nil, nil
	}
	if err := a.f.Store.RequireFormat(ctx, entry.FormatScaleOut); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, a.rewriteTopics(ctx, func(t *entry.Topic) entry.Command {
		if _, named := slices.BinarySearch(names, t.Name); !named {
			return nil
		}
		return a.confineCommand(t, shards)
	})
}

// SpreadOrdered begins to resize topics so that they are also written on some new shards.
func (a *Admin) SpreadOrdered(ctx context.Context, names, added []string) error {
	return a.resizeEach(ctx, names, func(from resizing.Route) resizing.Route {
		to := maps.Clone(from)
		for _, shard := range added {
			to[shard] = from[from.Shards()[0]]
		}
		return to
	})
}

// ReturnOrdered undoes [Admin.WithdrawOrdered] for shards whose removal is called off. It takes those topics for withdrawn that are still read there,
// and are written on all their other shards.
func (a *Admin) ReturnOrdered(ctx context.Context, shards []string) error {
	for _, shard := range shards {
		names := a.needingOrder(ctx, func(t *entry.Topic) bool {
			configs := a.AfterResize(t).Configs(a.allShards())
			own := configs[shard]
			if r, exists := a.ResizingOrDraining(t); exists && r.Drain || own.ReadQueues == 0 || own.WriteQueues > 0 {
				return false
			}
			for name, other := range configs {
				if other.WriteQueues == 0 && !slices.Contains(shards, name) {
					return false
				}
			}
			own.WriteQueues = own.ReadQueues
			configs[shard] = own
			return !hasSeveralWindows(configs)
		})
		if err := a.SpreadOrdered(ctx, names, []string{shard}); err != nil {
			return err
		}
	}
	return nil
}

// OrderedOn names the topics whose resize concerns some shards, and those that need their order and are written there and elsewhere.
func (a *Admin) OrderedOn(ctx context.Context, shards []string) []string {
	uses := func(route resizing.Route) bool { return len(withoutShards(route, shards)) < len(route) }
	var moving []string
	waiting := a.needingOrder(ctx, func(t *entry.Topic) bool {
		if r, busy := a.Resizing(t); busy && slices.ContainsFunc(r.Routes, uses) {
			moving = append(moving, t.Name)
			return false
		}
		route := a.RouteOf(t)
		return uses(route) && len(withoutShards(route, shards)) > 0
	})
	return append(moving, waiting...)
}

// WithdrawOrdered begins to resize topics so that they are no longer written on some shards.
func (a *Admin) WithdrawOrdered(ctx context.Context, names, shards []string) error {
	return a.resizeEach(ctx, names, func(from resizing.Route) resizing.Route { return withoutShards(from, shards) })
}

func withoutShards(route resizing.Route, shards []string) resizing.Route {
	route = maps.Clone(route)
	maps.DeleteFunc(route, func(shard string, _ int32) bool { return slices.Contains(shards, shard) })
	return route
}

// resizeEach begins a resize of each named topic, or gives another end to the one that is under way. It skips a topic that would have no write
// queues left.
func (a *Admin) resizeEach(ctx context.Context, names []string, target func(from resizing.Route) resizing.Route) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	for _, name := range names {
		t := a.topicRow(name)
		if t == nil {
			continue
		}
		from, partitions := a.RouteOf(a.AfterResize(t)), a.LayoutOf(t).Partitions
		if len(from) == 0 {
			continue
		}
		to := target(from)
		if len(to) == 0 || maps.Equal(from, to) {
			continue
		}
		running, exists := a.ResizingOrDraining(t)
		next := a.newResize(t, resizing.Plan(from, to, partitions), exists)
		if exists && !running.Draining() {
			next = new(running.Towards(to, partitions))
		}
		if err := a.storeResize(ctx, name, next); err != nil {
			return err
		}
	}
	return nil
}
