package server

import (
	"context"
	"time"
)

// consumersTime is how long a change of topics waits for the other shards to list their consumers.
const consumersTime = 500 * time.Millisecond

// otherShards implements config.OtherShards.
type otherShards struct{ n *Server }

// TopicsOf implements config.OtherShards.
func (o otherShards) TopicsOf(shard, group string) (topics []string) {
	for b := range o.n.eachBroker {
		if b.Config().Name != shard {
			topics = append(topics, b.OffsetTopics(group)...)
		}
	}
	return topics
}

// ConsumersOf implements config.OtherShards. It reads no follower but the control shard's, which is as new as the topics that were copied from it.
// Another one may still have the offsets of a deleted topic with the same name.
func (o otherShards) ConsumersOf(ctx context.Context, shard string, topics []string, all bool) map[string][]string {
	found := o.n.broker.Consumers(topics)
	if all {
		ctx, cancel := context.WithTimeout(ctx, consumersTime)
		defer cancel()
		for topic, names := range o.n.manage.ConsumersOf(ctx, shard, topics) {
			found[topic] = append(found[topic], names...)
		}
	}
	return found
}
