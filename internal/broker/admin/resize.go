package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// ResizeRequest asks to change the number of a topic's write queues or shards. A number that is 0 stays unchanged.
type ResizeRequest struct {
	Shards    int
	Queues    int32 // on each shard
	KeepOrder bool  // also if no consumer seems to need that
	DryRun    bool
	Drain     bool // see resizing.Resize
}

// IsOrdered reports whether a topic is marked as one whose consumers need the order of each key.
func IsOrdered(t *entry.Topic) bool {
	config := t.Any()
	return config.Order || sending.RequiredType(&config) == sending.TypeFIFO
}

// HasFixedQueues reports whether the messages of a topic must stay in their queues, so that it cannot be resized.
func HasFixedQueues(t *entry.Topic) bool {
	return strings.HasPrefix(t.Name, "%") || t.Compacted() || sending.RequiredType(t) == sending.TypeLite
}

// RouteOf returns the queues of a topic that producers use.
func (a *Admin) RouteOf(t *entry.Topic) resizing.Route {
	route, c := resizing.Route{}, a.f.Store.Config()
	for shard, own := range t.Configs(a.allShards()) {
		if own.WriteQueues > 0 && own.Perm&c.SettingsOf(shard).Permission&config.PermWrite != 0 {
			route[shard] = own.WriteQueues
		}
	}
	return route
}

// ResizeTopic changes a topic's write queues, and returns the sequence of routes that leads to the new layout. If the resize preserves the
// order of keys, its steps run later.
func (a *Admin) ResizeTopic(ctx context.Context, name string, r ResizeRequest) (routes []resizing.Route, keepsOrder bool, err error) {
	if err := a.checkTopicName(name); err != nil {
		return nil, false, err
	}
	r.KeepOrder = r.KeepOrder || a.orderNeed(ctx, name) != NoOrder
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	t := a.topicRow(name)
	if t == nil {
		return nil, false, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", name)
	}
	from := a.RouteOf(t)
	to, err := a.targetRoute(t, from, r)
	if err != nil {
		return nil, false, err
	}
	routes, keepsOrder = slices.CompactFunc([]resizing.Route{from, to}, maps.Equal), r.KeepOrder || IsOrdered(t)
	if keepsOrder {
		routes = resizing.Plan(from, to, a.LayoutOf(t).Partitions)
	}
	if r.DryRun {
		return routes, keepsOrder, nil
	}
	if r.Drain {
		if err := a.f.Store.RequireFormat(ctx, entry.FormatRetention); err != nil {
			return nil, false, err
		}
	}
	if keepsOrder && len(routes) > 1 {
		return routes, true, a.storeResize(ctx, name, a.newResize(t, routes, r.Drain))
	}
	_, draining := a.ResizingOrDraining(t)
	if draining { // it would take the new route for its own
		err = a.f.Records.Write(ctx, resizing.Resizes.Delete(name))
	}
	if err == nil && len(routes) > 1 {
		err = a.setRoute(ctx, t, from, to, to)
	}
	if err == nil && r.Drain {
		err = a.storeResize(ctx, name, a.newResize(t, []resizing.Route{to}, true))
	}
	return routes, keepsOrder, err
}

// ResizingOrDraining returns a topic's resize if the resize is still in progress or is draining its old queues.
func (a *Admin) ResizingOrDraining(t *entry.Topic) (r resizing.Resize, ok bool) {
	row, ok := resizing.Resizes.Get(a.f.Records, t.Name)
	return row.Value, ok && row.Value.TopicID == t.ID
}

// Resizing returns the resize of a topic that still has steps to take.
func (a *Admin) Resizing(t *entry.Topic) (r resizing.Resize, ok bool) {
	r, ok = a.ResizingOrDraining(t)
	return r, ok && !r.Draining()
}

// CheckNotResizing refuses a change while a resize has steps to take.
func (a *Admin) CheckNotResizing(t *entry.Topic) error {
	if _, busy := a.Resizing(t); busy {
		return errResizing(t.Name)
	}
	return nil
}

func errResizing(topic string) error {
	return refusal.New(refusal.Conflict, "topic %s is being resized: wait for that to end; `metaq topic show %[1]s` names the step", topic)
}

// AfterResize returns a topic with the queues that it has when its resize has ended. Without a resize it returns t.
func (a *Admin) AfterResize(t *entry.Topic) *entry.Topic {
	r, busy := a.Resizing(t)
	if !busy {
		return t
	}
	return new(a.withRoute(t, a.RouteOf(t), r.Last(), r.Last()))
}

// targetRoute checks a request, and chooses the shards that are added.
func (a *Admin) targetRoute(t *entry.Topic, from resizing.Route, r ResizeRequest) (resizing.Route, error) {
	like, shards := t.Any(), from.Shards()
	_, busy := a.Resizing(t)
	switch {
	case busy:
		return nil, errResizing(t.Name)
	case len(from) == 0:
		return nil, refusal.New(refusal.Conflict, "topic %s takes no messages: first make it writable with `metaq topic update`", t.Name)
	case HasFixedQueues(&entry.Topic{Name: t.Name, Attributes: like.Attributes}):
		return nil, refusal.New(refusal.InvalidParameter, "topic %s cannot be resized: its messages must stay in their queues", t.Name)
	case r.Shards < 0 || r.Queues < 0 || r.Queues > maxQueues:
		return nil, refusal.New(refusal.InvalidParameter, "topic %s: %d shards with %d queues; 1 to %d queues are possible", t.Name, r.Shards, r.Queues, maxQueues)
	case r.Shards > len(shards) && deduplicates(&like):
		return nil, refusal.New(refusal.InvalidParameter, "topic %s deduplicates, and each shard has its own window: it gets no more shards", t.Name)
	case r.Shards > len(shards):
		added, err := a.chooseExtraShards(t, shards, r.Shards-len(shards))
		if err != nil {
			return nil, err
		}
		shards = append(shards, added...)
		if !r.DryRun {
			a.f.Registry.Sharing.Placer.Expect(added)
		}
	case r.Shards > 0:
		shards = shards[:r.Shards]
	}
	to := resizing.Route{}
	for _, shard := range shards {
		to[shard] = cmp.Or(r.Queues, from[shard], from[shards[0]])
	}
	return to, nil
}

// chooseExtraShards picks additional shards for a topic. It prefers shards that producers list after the topic's first shard, because that
// allows a larger hub (see package resizing).
func (a *Admin) chooseExtraShards(t *entry.Topic, has []string, count int) ([]string, error) {
	var free []string
	placer := a.f.Registry.Sharing.Placer
	if placer != nil {
		open, _ := placer.Open()
		free = slices.DeleteFunc(slices.Clone(open), func(shard string) bool {
			own, there := t.On(shard)
			return slices.Contains(has, shard) || there && own.Perm&config.PermWrite == 0 || a.f.Registry.CheckRemoved(t.Name, shard) != nil
		})
	}
	if len(free) < count {
		return nil, refusal.New(refusal.InvalidParameter, "topic %s can be on %d shards at most: `metaq cluster rebalance --shards` adds more", t.Name, len(has)+len(free))
	}
	if behind := slices.DeleteFunc(slices.Clone(free), func(shard string) bool { return shard < has[0] }); len(behind) >= count {
		free = behind
	}
	return placer.Choose(free, count), nil
}

func (a *Admin) newResize(t *entry.Topic, routes []resizing.Route, drain bool) *resizing.Resize {
	return &resizing.Resize{TopicID: t.ID, Begun: a.f.Store.Now(), Routes: routes, Drain: drain}
}

// storeResize stores a resize for the control shard's leader to carry out. REQUIRES: Registry.Changing.
func (a *Admin) storeResize(ctx context.Context, topic string, r *resizing.Resize) error {
	if err := a.f.Store.RequireFormat(ctx, entry.FormatScaleOut); err != nil {
		return err
	}
	return a.f.Records.Write(ctx, resizing.Resizes.Put(topic, *r))
}

// SetRoute switches a topic to the route of one step of a resize. All queues of the final route are readable from the first step on, so
// that consumers find them early.
func (a *Admin) SetRoute(ctx context.Context, name string, r *resizing.Resize, step int) error {
	a.f.Registry.Changing.Lock()
	defer a.f.Registry.Changing.Unlock()
	t := a.topicRow(name)
	if t == nil || t.ID != r.TopicID {
		return nil
	}
	return a.setRoute(ctx, t, r.Routes[step-1], r.Routes[step], r.Last())
}

// setRoute stores the result of withRoute. REQUIRES: Registry.Changing.
func (a *Admin) setRoute(ctx context.Context, old *entry.Topic, from, to, read resizing.Route) error {
	ctx, done := a.auditTopic(ctx, old.Name)
	defer done()
	row := a.withRoute(old, from, to, read)
	change, err := a.changeOf(ctx, old, &row, new(row.Any()))
	if err != nil || change == nil {
		return err
	}
	return a.storeTopics(ctx, change)
}

// withRoute replaces the write queues of one route by those of another. No queue stops being read.
func (a *Admin) withRoute(old *entry.Topic, from, to, read resizing.Route) entry.Topic {
	shards := a.allShards()
	configs, like := old.Configs(shards), old.Any()
	like.ReadQueues, like.Perm = 0, like.Perm|config.PermWrite
	for _, shard := range shards {
		own, there := configs[shard]
		if from[shard]+to[shard]+read[shard] == 0 {
			continue
		} else if !there {
			own = like
		}
		own.ReadQueues, own.WriteQueues = max(own.ReadQueues, read[shard], to[shard]), to[shard]
		configs[shard] = own
	}
	return a.rowOf(old, configs)
}

// rowOf returns the row of a topic with other configurations. A topic that gets a second shard loses its home shard.
func (a *Admin) rowOf(t *entry.Topic, configs map[string]entry.Topic) entry.Topic {
	if home := HomeShardOf(t); home != "" && len(configs) == 1 {
		return configs[home]
	}
	for shard, own := range configs {
		own.Attributes = maps.Clone(own.Attributes)
		delete(own.Attributes, entry.AttributeShard)
		configs[shard] = own
	}
	return entry.Combine(configs, a.allShards())
}

// barriersDeletion returns the command that deletes this shard's barriers of a topic, if there are any.
func (a *Admin) barriersDeletion(topic string) []entry.Command {
	if _, ok := barrier.Topics.Get(a.f.Records, topic); !ok {
		return nil
	}
	return []entry.Command{&entry.PutRecord{Table: string(barrier.Topics), Key: topic}}
}
