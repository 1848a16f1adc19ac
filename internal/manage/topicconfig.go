package manage

import (
	"cmp"
	"context"
	"maps"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/config"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/message"
)

// TopicConfig is how a topic is configured.
type TopicConfig struct {
	ReadQueues  int32             `json:"read_queues" doc:"In each shard."`
	WriteQueues int32             `json:"write_queues" doc:"In each shard."`
	Readable    bool              `json:"readable"`
	Writable    bool              `json:"writable"`
	Ordered     bool              `json:"ordered"`
	MultiTag    bool              `json:"multi_tag"`
	Attributes  map[string]string `json:"attributes,omitempty"`
}

func topicConfig(t *entry.Topic) TopicConfig {
	return TopicConfig{t.ReadQueues, t.WriteQueues, t.Perm&config.PermRead != 0, t.Perm&config.PermWrite != 0, t.Order, t.MultiTag, maps.Clone(t.Attributes)}
}

// TopicChange says how a topic is to differ from the defaults, or from what it is.
type TopicChange struct {
	Queues      *int32            `json:"queues,omitempty" minimum:"1" maximum:"65536" doc:"For reading and writing, in each shard."`
	ReadQueues  *int32            `json:"read_queues,omitempty" minimum:"0" maximum:"65536"`
	WriteQueues *int32            `json:"write_queues,omitempty" minimum:"0" maximum:"65536"`
	Readable    *bool             `json:"readable,omitempty"`
	Writable    *bool             `json:"writable,omitempty"`
	Ordered     *bool             `json:"ordered,omitempty"`
	MultiTag    *bool             `json:"multi_tag,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty" maxProperties:"64" doc:"An empty value removes one."`
	Force       bool              `json:"force,omitempty" doc:"Allow more queues to be written than read."`
}

// store changes a topic, and stores it.
func (ch *TopicChange) store(ctx context.Context, s Shard, t entry.Topic) (TopicConfig, error) {
	read, write := cmp.Or(ch.ReadQueues, ch.Queues), cmp.Or(ch.WriteQueues, ch.Queues)
	set(&t.ReadQueues, read)
	set(&t.WriteQueues, write)
	if cmp.Or(read, write) != nil && t.WriteQueues > t.ReadQueues && !ch.Force {
		return TopicConfig{}, invalid("%d queues would be written and %d read: nobody consumes the others; force does it all the same", t.WriteQueues, t.ReadQueues)
	}
	set(&t.Order, ch.Ordered)
	set(&t.MultiTag, ch.MultiTag)
	for bit, on := range map[int32]*bool{config.PermRead: ch.Readable, config.PermWrite: ch.Writable} {
		if on != nil && *on != (t.Perm&bit != 0) {
			t.Perm ^= bit
		}
	}
	t.Attributes = signed(t.Attributes, ch.Attributes)
	err := s.admin().PutTopic(ctx, t)
	t, _ = s.Topic(t.Name)
	return topicConfig(&t), blame(err, refusal.InvalidParameter)
}

var createTopicOp = defineChange("create-topic", func(ctx context.Context, s Shard, in named[TopicChange]) (TopicConfig, error) {
	if _, ok := s.Topic(in.Name); ok {
		return TopicConfig{}, &refusal.Error{Reason: refusal.Conflict, Text: "topic " + in.Name + " exists already", Next: "change it, or choose another name"}
	}
	n := s.Config().DefaultQueues
	return in.Request.store(ctx, s, entry.Topic{Name: in.Name, ReadQueues: n, WriteQueues: n, Perm: config.PermReadWrite})
})

// CreateTopic creates a topic in all shards. The reason Conflict says that it exists.
func (m *Service) CreateTopic(ctx context.Context, c *broker.Caller, name string, ch TopicChange) (TopicConfig, error) {
	return createTopicOp.as(ctx, m, c, broker.Developer, m.Control(), named[TopicChange]{name, ch})
}

var updateTopicOp = defineChange("update-topic", func(ctx context.Context, s Shard, in named[TopicChange]) (TopicConfig, error) {
	t, ok := s.Topic(in.Name)
	if !ok {
		return TopicConfig{}, noTopic(in.Name)
	}
	return in.Request.store(ctx, s, t)
})

// UpdateTopic changes a topic.
func (m *Service) UpdateTopic(ctx context.Context, c *broker.Caller, name string, ch TopicChange) (TopicConfig, error) {
	return updateTopicOp.as(ctx, m, c, broker.Operator, m.Control(), named[TopicChange]{name, ch})
}

var deleteTopicOp = defineChange("delete-topic", func(ctx context.Context, s Shard, name string) (done struct{}, _ error) {
	if _, ok := s.Topic(name); !ok {
		return done, noTopic(name)
	}
	return done, s.admin().DeleteTopic(ctx, name)
})

// DeleteTopic deletes a topic with its messages, and the offsets of its groups.
func (m *Service) DeleteTopic(ctx context.Context, c *broker.Caller, name string) error {
	if err := c.Require(broker.Operator); err != nil {
		return err
	}
	only := m.Control()
	if message.IsLight(name) { // each shard has its own
		only = ""
	}
	_, missing, err := deleteTopicOp.some(ctx, m, c, only, name)
	return whole(missing, err)
}
