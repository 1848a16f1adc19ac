package manage

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
)

var topicConsumersOp = DefineRead("topic-consumers", func(_ context.Context, s Shard, topics []string) (map[string][]string, error) {
	return s.Consumers(topics), nil
})

// ConsumersOf asks the leaders of all shards but one which groups and broadcast members have offsets in topics. Shards that have no leader, or do
// not answer before ctx ends, are left out. It is for the server itself, and checks no role.
func (m *Service) ConsumersOf(ctx context.Context, except string, topics []string) map[string][]string {
	shards := slices.DeleteFunc(slices.Clone(m.shards()), func(name string) bool { return name == except || m.router.Leader(name).ID == 0 })
	parts, _ := topicConsumersOp.each(ctx, m, broker.ServerCaller(), shards, topics)
	found := map[string][]string{}
	for _, part := range parts {
		for topic, names := range part {
			found[topic] = append(found[topic], names...)
		}
	}
	return found
}
