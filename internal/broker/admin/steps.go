package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// OrderNeed says whether the consumers of a topic depend on the order of each key.
type OrderNeed byte

// The needs, from the weakest to the strongest.
const (
	NoOrder       OrderNeed = iota // the topic has never had a message, or all its consumers are known to be unordered
	PossibleOrder                  // a consumer that is absent, or yet to come, may be ordered
	KnownOrder                     // the topic or one of its consumers is ordered
)

// An OrderCheck finds the needs of topics, by name. It asks the shards, so it runs without Registry.Changing.
type OrderCheck func(ctx context.Context, topics []entry.Topic) map[string]OrderNeed

// firstStepTime bounds how long a change waits for the first step of its resize.
const firstStepTime = 2 * time.Second

// orderNeeds returns the needs of those topics whose keys can move in steps.
func (a *Admin) orderNeeds(ctx context.Context, topics ...entry.Topic) map[string]OrderNeed {
	topics = slices.DeleteFunc(topics, func(t entry.Topic) bool {
		return HasFixedQueues(&entry.Topic{Name: t.Name, Attributes: t.Any().Attributes}) || a.checkTopicName(t.Name) != nil
	})
	if len(topics) == 0 || a.atOnce || a.f.OrderCheck == nil || a.f.Store.CheckFormat(entry.FormatScaleOut) != nil {
		return nil
	}
	return a.f.OrderCheck(ctx, topics)
}

func (a *Admin) orderNeed(ctx context.Context, name string) OrderNeed {
	t := a.topicRow(name)
	if t == nil {
		return NoOrder
	}
	return a.orderNeeds(ctx, *t)[name]
}

// orderNeedsOf is orderNeeds for the edits that change write queues.
func (a *Admin) orderNeedsOf(ctx context.Context, only string, edits ...NamedEdit) map[string]OrderNeed {
	var topics []entry.Topic
	for _, e := range edits {
		old, after := a.Preview(e.Name, only, e.Edit)
		if old == nil {
			continue
		}
		_, named := after[only]
		added, _ := e.Edit(nil)
		if !maps.EqualFunc(old.Configs(a.allShards()), after, sameWriteQueues) || added != nil && !named && len(after) < len(a.allShards()) {
			topics = append(topics, *old)
		}
	}
	return a.orderNeeds(ctx, topics...)
}

func sameWriteQueues(x, y entry.Topic) bool { return x.WriteQueues == y.WriteQueues }

// planSteps has a change keep the order of keys: the stored topic keeps its write queues, and a resize leads to the new ones. A resize that is under
// way gets them as its new end. REQUIRES: Registry.Changing.
func (a *Admin) planSteps(c *topicChange, need OrderNeed) error {
	if c.old == nil {
		return nil
	}
	running, busy := a.Resizing(c.old)
	before, configs := c.old.Configs(a.allShards()), c.row.Configs(a.allShards())
	to, moves, cutsWritten := a.RouteOf(c.row), false, false
	for shard, own := range configs {
		was := before[shard]
		switch {
		case busy && own.ReadQueues < was.ReadQueues:
			return errResizing(c.old.Name)
		case own.Perm&a.f.Store.Config().SettingsOf(shard).Permission&config.PermWrite == 0:
		case own.WriteQueues != was.WriteQueues:
			moves, cutsWritten = true, cutsWritten || own.ReadQueues < min(was.WriteQueues, was.ReadQueues)
			own.WriteQueues = was.WriteQueues
			configs[shard] = own
		case busy:
			to[shard] = running.Last()[shard]
		}
	}
	maps.DeleteFunc(to, func(_ string, queues int32) bool { return queues == 0 })
	unmoved := a.rowOf(c.row, configs)
	from, partitions := a.RouteOf(&unmoved), a.LayoutOf(c.old).Partitions
	switch {
	case !moves:
	case busy && len(to) == 0:
		return errResizing(c.old.Name)
	case busy:
		c.row, c.resize = &unmoved, new(running.Towards(to, partitions))
	case need == NoOrder || len(from) == 0 || len(to) == 0:
	case !cutsWritten:
		c.row, c.resize = &unmoved, a.newResize(c.old, resizing.Plan(from, to, partitions), false)
	case need == KnownOrder && !a.discards && !endsMovedKeys(resizing.Plan(from, to, partitions), configs):
		return refusal.New(refusal.Conflict, "topic %s is consumed in order, and its keys would overtake each other if it lost queues at once: "+
			"`metaq topic resize %[1]s --drain` keeps their order, and `metaq topic update %[1]s --discard` gives it up", c.old.Name)
	}
	return nil
}

// endsMovedKeys reports whether only those keys move whose queues are no longer read, so that none of their messages can come later.
func endsMovedKeys(routes []resizing.Route, configs map[string]entry.Topic) bool {
	for shard, own := range configs {
		if routes[1][shard] < min(own.ReadQueues, routes[0][shard]) {
			return false
		}
	}
	return len(routes) == 2
}

// awaitFirstSteps waits briefly for the resizes of some changes to begin. A change that takes one step is then in force when it is answered.
func (a *Admin) awaitFirstSteps(ctx context.Context, changes ...*topicChange) {
	ctx, cancel := context.WithTimeout(ctx, firstStepTime)
	defer cancel()
	for _, c := range changes {
		for c != nil && c.resize != nil && ctx.Err() == nil {
			changed := resizing.Resizes.Changed(a.f.Records)
			if r, busy := a.Resizing(c.old); !busy || r.Step > 0 {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}
