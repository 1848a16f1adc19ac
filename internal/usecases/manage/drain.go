package manage

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// drainPause is the time between two counts of what a drain waits for.
const drainPause = 2 * time.Second

// planDrain lists what the drain of a resize would wait for. It refuses one that would never end.
func (m *Service) planDrain(ctx context.Context, c *broker.Caller, name string, r *Resize) (Plan, error) {
	if !r.Drain {
		return Plan{}, refusal.New(refusal.Unsupported, "the leader runs an older release, which does not drain queues")
	}
	if err := m.Admit(c, admission.Delete, admission.Topic.Named(name)); err != nil {
		return Plan{}, err
	}
	t, _ := m.catalog.CatalogTopic(name)
	p, err := m.plan(ctx, &t, m.unwritten(&t, r.Routes[len(r.Routes)-1]), false)
	lasting := Plan{Pending: slices.DeleteFunc(slices.Clone(p.Pending), func(one Pending) bool { return one.Kind != PendingKept && one.Kind != PendingPartitions })}
	if err == nil && len(lasting.Pending) > 0 {
		err = &refusal.Error{
			Reason: refusal.Conflict, Text: "the old queues of topic " + names.ShownTopic(name) + " would never be drained: " + strings.Join(lasting.Lines(), "; "),
			Next: "resize it without a drain; `metaq topic update` and `metaq topic delete --broker` remove the queues with --discard",
		}
	}
	return p, err
}

// drainCuts returns the queues of a topic that are only read. A topic without write queues keeps all.
func (m *Service) drainCuts(t *entry.Topic) map[string]shardCut {
	route := resizing.Route{}
	for shard, config := range t.Configs(m.shards()) {
		if config.WriteQueues > 0 {
			route[shard] = config.WriteQueues
		}
	}
	if len(route) == 0 {
		return nil
	}
	return m.unwritten(t, route)
}

// drain removes the queues of a topic that are only read, and ends its resize, unless something is pending. Each part may be repeated.
func (m *Service) drain(ctx context.Context, t *entry.Topic, version uint64) error {
	cuts := m.drainCuts(t)
	if p, err := m.plan(ctx, t, cuts, true); err != nil || len(p.Lines()) > 0 {
		return err
	}
	select {
	case m.changing <- struct{}{}:
		defer func() { <-m.changing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	row, _ := resizing.Resizes.Get(m.catalog.Records, t.Name)
	if now, _ := m.catalog.CatalogTopic(t.Name); row.Version != version || now.ID != t.ID || !now.Equal(t) { // it was changed during the count
		return nil
	}
	a := m.catalog.Admin(resizer).Counted(false)
	for _, shard := range slices.Sorted(maps.Keys(cuts)) {
		var err error
		if cuts[shard].Whole {
			err = a.DeleteTopicOn(ctx, t.Name, shard)
		} else {
			_, err = a.EditTopic(ctx, t.Name, shard, func(old *entry.Topic) (*entry.Topic, error) {
				if old == nil {
					return nil, nil
				}
				return (&TopicChange{ReadQueues: &old.WriteQueues}).apply(*old)
			})
		}
		if err != nil {
			return err
		}
	}
	m.Settle(ctx)
	return m.catalog.Records.Write(ctx, resizing.Resizes.Delete(t.Name).If(version))
}
