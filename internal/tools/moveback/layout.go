package moveback

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// topic has the queues of a topic of MetaQ, by shard and number.
type topic map[string][]*queue

// group is a consumer group as RocketMQ gets it.
type group struct {
	config    protocol.SubscriptionGroupConfig
	forbidden []string
	pop       map[string]int32
}

// assignBrokers gives each shard the broker of its name if all have one, and else spreads the shards over the brokers. Both lists are
// sorted by name. Producers choose the queue of an order key by its index in that order, so the assignment keeps the order.
func assignBrokers(shards []string, brokers []*broker) map[string]*broker {
	byName, spread := map[string]*broker{}, map[string]*broker{}
	for i, shard := range shards {
		spread[shard] = brokers[i*len(brokers)/len(shards)]
		if k := slices.IndexFunc(brokers, func(b *broker) bool { return b.Name == shard }); k >= 0 {
			byName[shard] = brokers[k]
		}
	}
	if len(byName) == len(shards) {
		return byName
	}
	return spread
}

// part is a topic on one shard.
type part struct {
	topic *admin.Topic
	admin.TopicConfig
}

// nameOnRocketMQ gives the retry topics of pops their older name, because RocketMQ lets no request create one with a plus.
func nameOnRocketMQ(topic string) string { return strings.Replace(topic, "+", "_", 1) }

// place lays out a topic of a broker. It gets the queues of its parts one after the other, first all those that producers write to.
func (p *Plan) place(b *broker, name string, parts []part) {
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(a.Broker, b.Broker) })
	config := protocol.TopicConfig{TopicName: name, TopicFilterType: protocol.SingleTag, Perm: admin.PermRead}
	config.Attributes = p.knownAttributes("topic", name, parts[0].Attributes, func(name string) bool {
		return slices.Contains([]string{entry.AttributeCleanup, entry.AttributeMessageType, "queue.type", "reserve.time"}, name)
	})
	add := func(c *part, upTo int32) {
		placed := p.topics[c.topic.Name]
		for id := int32(len(placed[c.Broker])); id < upTo; id++ {
			q := newQueue(admin.Queue{Topic: c.topic.Name, Broker: c.Broker, ID: id}, c.topic.ID, b, config.ReadQueueNums)
			q.compacted = config.Attributes[entry.AttributeCleanup] == entry.Compaction
			placed[c.Broker], p.queues, b.queues[q.to] = append(placed[c.Broker], q), append(p.queues, q), q
			config.ReadQueueNums++
		}
	}
	for _, c := range parts {
		if c.Perm&admin.PermWrite != 0 {
			add(&c, c.WriteQueues)
			config.Perm |= admin.PermWrite
		}
	}
	config.WriteQueueNums = config.ReadQueueNums
	for _, c := range parts {
		add(&c, max(c.ReadQueues, c.WriteQueues))
		p.spools = p.spools || c.Attributes[sending.AttributeConsistency] == sending.Available
		config.Order = config.Order || c.Order
		if c.MultiTag {
			config.TopicFilterType = protocol.MultiTag
		}
		if c.Perm&admin.PermRead == 0 {
			p.block("topic %s cannot be read on %s: allow that with `metaq topic update --perm`, or name the topic in --without", c.topic.Name, c.Broker)
		}
	}
	if config.Perm&admin.PermWrite == 0 { // RocketMQ lists the bounds of write queues only
		config.WriteQueueNums = config.ReadQueueNums
	}
	p.checkTopic(b, &config, len(parts))
	b.topics = append(b.topics, config)
}

func (p *Plan) checkTopic(b *broker, want *protocol.TopicConfig, shards int) {
	name, kind := want.TopicName, want.Attributes[entry.AttributeMessageType]
	if has, exists := b.catalog.Topics.TopicConfigTable[name]; exists && (has.ReadQueueNums != want.ReadQueueNums || has.WriteQueueNums != want.WriteQueueNums) {
		p.block("topic %s has %d read and %d write queues on RocketMQ's %s, and needs %d and %d: change or delete it there",
			name, has.ReadQueueNums, has.WriteQueueNums, b.Name, want.ReadQueueNums, want.WriteQueueNums)
	}
	if kind == "MIXED" && !b.mixed && !b.version4 {
		p.block("topic %s has the type MIXED: set enableMixedMessageType on RocketMQ's %s", name, b.Name)
	}
	if kind == "LITE" {
		p.list("the progress in lite topics stays behind, so all their messages are delivered again", name)
	}
	if kind == "PRIORITY" && shards > 1 {
		p.list("the copies lose their priorities where several shards share a broker", name)
	}
}

// knownAttributes returns the attributes that RocketMQ accepts, and notes the others.
func (p *Plan) knownAttributes(kind, owner string, attributes map[string]string, known func(name string) bool) map[string]string {
	kept := maps.Clone(attributes)
	maps.DeleteFunc(kept, func(name, _ string) bool {
		if !known(name) {
			p.list("the "+kind+" attribute "+name+" stays behind", owner)
		}
		return !known(name)
	})
	return kept
}

func (p *Plan) addGroup(g *entry.Group, pop map[string]int32) {
	config := definitions.GroupConfig(g)
	config.Attributes = p.knownAttributes("group", g.Name, g.Attributes, func(name string) bool { return name == "priority.factor" || strings.HasPrefix(name, "lite.") })
	stays := func(topic string) bool { return p.topics[topic] == nil }
	maps.DeleteFunc(pop, func(topic string, _ int32) bool { return stays(topic) })
	p.groups[g.Name] = &group{config, slices.DeleteFunc(g.Forbidden, stays), pop}
	if len(pop)+len(g.Forbidden) > 0 && slices.ContainsFunc(p.brokers, func(b *broker) bool { return b.version4 }) {
		p.list("RocketMQ 4 knows neither pops nor forbidden topics, and delivers no retries of pops", g.Name)
	}
}
