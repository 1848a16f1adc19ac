package manage

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// orderCheckTime bounds the wait for a shard, so that a topic can be changed while one is down.
const orderCheckTime = 2 * time.Second

var topicUseOp = DefineRead("topic-use", func(_ context.Context, s Shard, topics []string) (map[string]admin.TopicUse, error) {
	uses := map[string]admin.TopicUse{}
	for _, topic := range topics {
		uses[topic] = s.admin().UseOf(topic)
	}
	return uses, nil
})

// orderNeeds is the [admin.OrderCheck].
func (m *Service) orderNeeds(ctx context.Context, topics []entry.Topic) map[string]admin.OrderNeed {
	ctx, cancel := context.WithTimeout(ctx, orderCheckTime)
	defer cancel()
	names := make([]string, len(topics))
	for i := range topics {
		names[i] = topics[i].Name
	}
	shards := m.shards()
	uses, errs := topicUseOp.each(ctx, m, resizer, shards, names)
	needs := map[string]admin.OrderNeed{}
	for i := range topics {
		t := &topics[i]
		var all admin.TopicUse
		for k, shard := range shards {
			_, there := t.On(shard)
			all.Add(uses[k][t.Name])
			all.Written = all.Written || there && errs[k] != nil
		}
		needs[t.Name] = m.orderNeed(t, &all)
	}
	return needs
}

func (m *Service) orderNeed(t *entry.Topic, use *admin.TopicUse) admin.OrderNeed {
	unknown := func(group string) bool { return !slices.Contains(use.Active, group) }
	switch {
	case !use.Written:
		return admin.NoOrder
	case use.Ordered || admin.IsOrdered(t):
		return admin.KnownOrder
	case m.catalog.LayoutOf(t).Partitioner.IsKafkas(): // Kafka's producers move their keys at once, and ours have to choose the same queues
		return admin.NoOrder
	case len(use.Groups) == 0 || slices.ContainsFunc(use.Groups, unknown) || m.opts.Bindings != nil && len(m.opts.Bindings.Of(t.Name)) > 0:
		return admin.PossibleOrder
	}
	return admin.NoOrder
}
