package server

import (
	"context"
	"slices"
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

// ConsumersOf implements config.OtherShards. The replica of the control shard is as new as the topics that were copied from it. Other
// replicas only stand in for silent leaders, and may still have the offsets of a deleted topic with the same name.
func (o otherShards) ConsumersOf(ctx context.Context, shard string, topics []string, all bool) (found map[string][]string, silent []string) {
	found = o.n.broker.Consumers(topics)
	if !all {
		return found, nil
	}
	add := func(more map[string][]string) {
		for topic, names := range more {
			found[topic] = append(found[topic], names...)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, consumersTime)
	defer cancel()
	answered, silent := o.n.manage.ConsumersOf(ctx, shard, topics)
	add(answered)
	for b := range o.n.eachBroker {
		if slices.Contains(silent, b.Config().Name) {
			add(b.Consumers(slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
				own, _ := b.CatalogTopic(name)
				current, exists := o.n.broker.CatalogTopic(name)
				return !exists || own.ID != current.ID
			})))
		}
	}
	return found, silent
}
