package kafka

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// topic is a topic that a request names, or the reason why the topic cannot be used.
type topic struct {
	entry.Topic
	table partitions.Table
	err   error
}

// admittedTopic looks up a topic for an action. The permission is checked first, so that a stranger cannot tell which topics exist.
func (c *call) admittedTopic(kafka string, action admission.Action) (t topic) {
	name, err := c.topicName(kafka)
	if err == nil {
		err = c.server.catalog.Admit(c.caller, action, admission.Topic.Named(name))
	}
	if err != nil {
		return topic{err: err}
	}
	var exists bool
	if t.Topic, exists = c.server.catalog.Topic(name); !exists {
		t.Name, t.err = name, refusal.New(refusal.TopicNotFound, "there is no topic %s", kafka)
	}
	return t
}

func (t *topic) missing() bool {
	return t.err != nil && refusal.Of(t.err).Reason == refusal.TopicNotFound
}

// findTopic is admittedTopic with the partitions.
func (c *call) findTopic(kafka string, action admission.Action) *topic {
	t := c.admittedTopic(kafka, action)
	c.addTables(&t)
	return &t
}

// addTables gives topics their partitions. Queues that have no number yet are left out while the control shard has no leader.
func (c *call) addTables(topics ...*topic) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *topic) bool { return t.err != nil })
	rows := make([]entry.Topic, len(topics))
	for i, t := range topics {
		rows[i] = t.Topic
	}
	tables, err := c.session.Partitions(c.ctx, rows...)
	for i, t := range topics {
		if t.table = tables[i]; len(t.table.Ranges) == 0 {
			t.err = refusal.New(refusal.Unavailable, "the partitions of topic %s have no numbers yet: %v", t.Name, err)
		}
	}
}

// has reports whether the queue of a partition can be read.
func (t *topic) has(q partitions.Queue, shards []string) bool {
	config, ok := t.On(q.Shard)
	return ok && q.ID < config.ReadQueues && slices.Contains(shards, q.Shard)
}

// partitionLocation is the shard and the queue of a partition.
type partitionLocation struct {
	shard string
	broker.QueueRef
}

// locate finds the queue of a partition.
func (c *call) locate(t *topic, partition int32) (partitionLocation, error) {
	q, ok := t.table.Queue(partition)
	switch {
	case t.err != nil:
		return partitionLocation{}, t.err
	case !ok:
		return partitionLocation{}, refusal.New(refusal.TopicNotFound, "topic %s has no partition %d", t.Name, partition)
	case !t.has(q, c.server.gateway.Shards()):
		return partitionLocation{}, refusal.New(refusal.TopicNotFound, "partition %d of topic %s has no queue: %s", partition, t.Name, vacantCure)
	}
	return partitionLocation{q.Shard, broker.QueueRef{Topic: t.Name, TopicID: t.ID, Queue: q.ID}}, nil
}

const vacantCure = "its shard was removed, or the topic has fewer read queues than before; add queues to the topic"

// locateHere is locate for a request that only the partition's leader serves.
func (c *call) locateHere(t *topic, partition int32) (partitionLocation, error) {
	p, err := c.locate(t, partition)
	if err == nil && !c.server.gateway.Leader(p.shard).Here {
		err = code.NotLeaderOrFollower
	}
	return p, err
}

// extend appends a part with the protocol's defaults to a list of a response. The pointer is valid until the list grows.
func extend[T any, P interface {
	*T
	Default()
}](list *[]T) *T {
	*list = append(*list, *new(T))
	part := &(*list)[len(*list)-1]
	P(part).Default()
	return part
}
