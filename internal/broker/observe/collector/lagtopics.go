package collector

import (
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// Leases tells how many messages of a topic a group has popped and not acknowledged. REQUIRES: the state lock, shared.
type Leases interface {
	Unacknowledged(group, topic string) (leased, inOrder int, oldest message.Position)
	Waiting(group, topic string, queue int32) pop.Waiting
}

// LiteSubscriptions lists the parent topics of a group's lite consumers, and the light queues that they subscribe.
type LiteSubscriptions interface {
	Subscribed(group string) (parents, queues []string)
}

// LagTopics decides which topics count towards the lag of a group, for samples and for all tools.
type LagTopics struct {
	Store   *store.Store
	Pulling *pulling.Service
	Leases  Leases
	Lite    LiteSubscriptions // may be nil
}

// Of lists, in order, the topics that count towards a group's lag: the topics that the members subscribe to, the topics with offsets in any
// shard unless the members have switched to other topics, and the pop retry topics of all these. The topics of broadcast members count
// unless other members are connected. For lite consumers, their light queues replace the parent topic. The caller must not hold the state
// lock.
func (l LagTopics) Of(group string, members []clients.Member) []string {
	l.Store.Shard.RLock()
	committed := l.Store.Offsets.TopicsOf(group)
	if l.Store.AwaitsOwnGroup(group) {
		committed = append(committed, group)
	}
	l.Store.Shard.RUnlock()
	if conf := l.Store.Config(); conf.Others != nil {
		committed = append(committed, conf.Others.TopicsOf(conf.Name, group)...)
	}
	if len(committed)+len(members) == 0 {
		return nil
	}
	topics := map[string]bool{}
	var clustering, pulls, assigns bool
	for _, m := range members {
		if c := m.Consumer; c.Model != clients.Broadcasting {
			clustering, pulls, assigns = true, pulls || c.Type == clients.ConsumeActively, assigns || len(c.Subscriptions) == 0
			for i := range c.Subscriptions {
				if topic := c.Subscriptions[i].Topic; !m.Client.Traits().PopsOnly || l.hosts(topic) {
					topics[topic] = true
				}
			}
		}
	}
	for i := 0; i < len(members) && !clustering; i++ {
		for _, topic := range members[i].BroadcastTopics() {
			topics[topic] = true
		}
	}
	if l.Lite != nil {
		parents, queues := l.Lite.Subscribed(group)
		maps.DeleteFunc(topics, func(topic string, _ bool) bool {
			return slices.Contains(parents, topic) && !slices.Contains(committed, topic)
		})
		for _, name := range queues {
			topics[name] = true
		}
	}
	l.Store.Shard.RLock()
	defer l.Store.Shard.RUnlock()
	for _, topic := range committed {
		if topics[topic] || len(members) == 0 || assigns || clustering && message.IsRetryTopic(topic) || pulls && l.pulled(group, topic) || l.popped(group, topic) {
			topics[topic] = true
		}
	}
	for _, topic := range committed {
		if retry := message.PopRetryTopicV2(group, topic); topics[topic] && l.Store.TopicOf([]byte(retry)) != nil {
			topics[retry] = true
		}
	}
	return slices.Sorted(maps.Keys(topics))
}

// hosts reports whether this shard has a topic. Only such a shard knows whether a gRPC member subscribes to the topic or to its lite topics.
func (l LagTopics) hosts(topic string) bool {
	_, ok := l.Store.Topic(topic)
	return ok
}

// InShard is Of without the topics that have neither readable queues nor offsets of the group in this shard.
func (l LagTopics) InShard(group string, members []clients.Member) []string {
	topics := l.Of(group, members)
	l.Store.Shard.RLock()
	defer l.Store.Shard.RUnlock()
	return slices.DeleteFunc(topics, func(topic string) bool {
		t := l.Store.TopicOf([]byte(topic))
		return t == nil || l.Store.ReadQueues(&t.Topic) == 0 && l.Store.Offsets.Named(group, topic) == nil
	})
}

// pulled reports whether a connected member pulls a queue of the topic, as one may that both subscribes and assigns.
// REQUIRES: the state lock, shared.
func (l LagTopics) pulled(group, topic string) bool {
	if t := l.Store.Queues.Topic([]byte(topic)); t != nil {
		for _, q := range t.Queues {
			if l.Pulling.CurrentReader(group, topic, q.ID()) != "" {
				return true
			}
		}
	}
	return false
}

// popped reports whether the group has leases in the topic; pops need no membership. REQUIRES: the state lock, shared.
func (l LagTopics) popped(group, topic string) bool {
	leased, _, _ := l.Leases.Unacknowledged(group, topic)
	return leased > 0 || l.Leases.Waiting(group, topic, -1).Count > 0
}
