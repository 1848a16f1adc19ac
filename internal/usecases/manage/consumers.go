package manage

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
)

var topicConsumersOp = DefineRead("topic-consumers", func(_ context.Context, s Shard, topics []string) (map[string][]string, error) {
	return s.Consumers(topics), nil
})

// ConsumersOf asks the leaders of all shards but one which groups and broadcast members have offsets in topics. silent names the shards that
// have no leader, or do not answer before ctx ends. It is for the server itself, and checks no role.
func (m *Service) ConsumersOf(ctx context.Context, except string, topics []string) (found map[string][]string, silent []string) {
	var asked []string
	for _, name := range m.shards() {
		switch {
		case name == except:
		case m.router.Leader(name).ID == 0:
			silent = append(silent, name)
		default:
			asked = append(asked, name)
		}
	}
	parts, errs := topicConsumersOp.each(ctx, m, broker.ServerCaller(), asked, topics)
	found = map[string][]string{}
	for i, part := range parts {
		if errs[i] != nil {
			silent = append(silent, asked[i])
		}
		for topic, names := range part {
			found[topic] = append(found[topic], names...)
		}
	}
	return found, silent
}
