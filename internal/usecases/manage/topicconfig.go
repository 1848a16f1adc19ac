package manage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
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
	Shards      []string          `json:"shards,omitempty" doc:"In the answer to a change: all shards that have the topic."`
	Note        string            `json:"note,omitempty" doc:"In the answer to a change: where the result differs from the request, and why."`
}

func topicConfig(t *entry.Topic) TopicConfig {
	return TopicConfig{t.ReadQueues, t.WriteQueues, t.Perm&config.PermRead != 0, t.Perm&config.PermWrite != 0, t.Order, t.MultiTag, maps.Clone(t.Attributes), nil, ""}
}

// TopicChange is a partial topic configuration, which is applied to the defaults or to the current configuration.
type TopicChange struct {
	Queues      *int32            `json:"queues,omitempty" minimum:"1" maximum:"65536" doc:"For reading and writing, in each shard. Where this adds write queues, further read queues stay if Kafka's clients use the topic."`
	ReadQueues  *int32            `json:"read_queues,omitempty" minimum:"0" maximum:"65536"`
	WriteQueues *int32            `json:"write_queues,omitempty" minimum:"0" maximum:"65536"`
	Readable    *bool             `json:"readable,omitempty"`
	Writable    *bool             `json:"writable,omitempty"`
	Ordered     *bool             `json:"ordered,omitempty"`
	MultiTag    *bool             `json:"multi_tag,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty" maxProperties:"128" doc:"An empty value removes one. message.type is the type of the topic: NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, LITE or MIXED."`
	Shard       string            `json:"shard,omitempty" maxLength:"255" doc:"Only on this shard. Without it, a topic is created on all shards, and changed on all that have it."`
	Force       bool              `json:"force,omitempty" doc:"Allow more queues to be written than read."`
	Discard     bool              `json:"discard,omitempty" doc:"Give up what is pending in the queues that are no longer read, the order of their keys, and the messages that a shorter retention deletes."`
}

// NewTopic is a topic that is to be created.
type NewTopic struct {
	Name string `json:"name" example:"orders"`
	TopicChange
}

// apply returns a changed configuration, as an admin.TopicEdit does.
func (ch *TopicChange) apply(t entry.Topic) (*entry.Topic, error) {
	read, write := cmp.Or(ch.ReadQueues, ch.Queues), cmp.Or(ch.WriteQueues, ch.Queues)
	set(&t.ReadQueues, read)
	set(&t.WriteQueues, write)
	if cmp.Or(read, write) != nil && t.WriteQueues > t.ReadQueues && !ch.Force {
		return nil, invalid("%d queues would be written and %d read: nobody consumes the others; force does it all the same", t.WriteQueues, t.ReadQueues)
	}
	set(&t.Order, ch.Ordered)
	set(&t.MultiTag, ch.MultiTag)
	for bit, on := range map[int32]*bool{config.PermRead: ch.Readable, config.PermWrite: ch.Writable} {
		if on != nil && *on != (t.Perm&bit != 0) {
			t.Perm ^= bit
		}
	}
	t.Attributes = attributeEdits(t.Attributes, ch.Attributes)
	return &t, nil
}

// store edits a topic on the shards that the change is for, and returns the result.
func (ch *TopicChange) store(ctx context.Context, s Shard, name string, edit admin.TopicEdit) (TopicConfig, error) {
	remark, err := s.admin().Counted(ch.Discard).EditTopic(ctx, name, ch.Shard, edit)
	if err != nil {
		return TopicConfig{}, WithDefaultReason(err, refusal.InvalidParameter)
	}
	t, _ := s.CatalogTopic(name)
	if after := s.admin().AfterResize(&t); !after.Equal(&t) {
		t, remark = *after, strings.TrimPrefix(remark+"; the write queues change in steps that keep the order of each key, and `metaq topic show` names the step", "; ")
	}
	changed, ok := t.On(ch.Shard)
	if !ok {
		changed = t.Any()
	}
	result := topicConfig(&changed)
	result.Shards, result.Note = slices.Sorted(maps.Keys(t.Configs(s.m.shards()))), remark
	return result, nil
}

// topicOn finds a topic that a shard has, or any shard if only is empty.
func (s Shard) topicOn(name, only string) (entry.Topic, error) {
	t, ok := s.CatalogTopic(name)
	if !ok {
		return t, NoTopic(name)
	}
	if _, there := t.On(only); only != "" && !there {
		return t, refusal.New(refusal.TopicNotFound, "topic %s is not on shard %s", name, only)
	}
	return t, nil
}

var createTopicOp = defineChange("create-topic", func(ctx context.Context, s Shard, in Named[TopicChange]) (TopicConfig, error) {
	only := in.Request.Shard
	switch t, err := s.topicOn(in.Name, only); {
	case err == nil:
		return TopicConfig{}, &refusal.Error{Reason: refusal.Conflict, Text: "topic " + in.Name + " exists already", Next: "change it, or choose another name"}
	case only != "" && cmp.Or(admin.HomeShardOf(&t), in.Request.Attributes[entry.AttributeShard], only) != only:
		return TopicConfig{}, invalid("topic %s cannot be on %s: its attribute shard keeps it on another shard", in.Name, only)
	}
	n := s.Config().DefaultQueues
	return in.Request.store(ctx, s, in.Name, func(*entry.Topic) (*entry.Topic, error) {
		return in.Request.apply(entry.Topic{ReadQueues: n, WriteQueues: n, Perm: config.PermReadWrite})
	})
})

// CreateTopic creates a topic in all shards, or in the one that is named. The reason Conflict says that it exists.
func (m *Service) CreateTopic(ctx context.Context, c *broker.Caller, name string, ch TopicChange) (TopicConfig, error) {
	name = m.StoredTopic(name)
	return createTopicOp.Admitted(ctx, m, c, admission.Create, admission.Topic.Named(name), m.Control(), Named[TopicChange]{name, ch})
}

var updateTopicOp = defineChange("update-topic", func(ctx context.Context, s Shard, in Named[TopicChange]) (TopicConfig, error) {
	current, err := s.topicOn(in.Name, in.Request.Shard)
	if err != nil {
		return TopicConfig{}, err
	}
	kept := false
	result, err := in.Request.store(ctx, s, in.Name, in.Request.update(partitions.Of(s.Records, &current), &kept))
	if err == nil && kept {
		result.Note = strings.TrimPrefix(result.Note+"; the further read queues stay, because they are partitions that Kafka's clients know", "; ")
	}
	return result, err
})

// update returns the edit of a topic that exists. It sets kept if a shard keeps further read queues.
func (ch *TopicChange) update(table partitions.Table, kept *bool) admin.TopicEdit {
	return func(old *entry.Topic) (t *entry.Topic, err error) {
		if old == nil {
			return t, nil
		}
		change := *ch
		if change.keepsPartitions(old, table) {
			change.ReadQueues, *kept = &old.ReadQueues, true
		}
		return change.apply(*old)
	}
}

// keepsPartitions reports whether a change leaves a shard more read queues than Queues says. A topic that gets more write queues is growing,
// so it must not lose the partitions that only Kafka's producers write to, such as those that came from a removed shard.
func (ch *TopicChange) keepsPartitions(on *entry.Topic, table partitions.Table) bool {
	return ch.Queues != nil && ch.ReadQueues == nil && on.WriteQueues < *ch.Queues && *ch.Queues < on.ReadQueues && table.Len() > 0
}

// UpdateTopic changes a topic.
func (m *Service) UpdateTopic(ctx context.Context, c *broker.Caller, name string, ch TopicChange) (result TopicConfig, _ error) {
	if err := m.Admit(c, admission.Change, admission.Topic.Named(name)); err != nil {
		return result, err
	}
	var cuts []map[string]shardCut
	t, _ := m.catalog.CatalogTopic(name)
	if old, after := m.catalog.Admin(c).Preview(name, ch.Shard, ch.update(partitions.Of(m.catalog.Records, &t), new(bool))); old != nil {
		cuts = m.cutsBetween(old, after)
	}
	err := m.guard(ctx, c, &t, cuts, ch.Discard, func() (err error) {
		result, err = updateTopicOp.On(ctx, m, c, m.Control(), Named[TopicChange]{name, ch})
		return err
	})
	return result, err
}

var deleteTopicOp = defineChange("delete-topic", func(ctx context.Context, s Shard, name string) (done struct{}, _ error) {
	if _, ok := s.CatalogTopic(name); !ok {
		return done, NoTopic(name)
	}
	return done, s.admin().DeleteTopic(ctx, name)
})

var removeTopicOp = defineChange("delete-topic-on-shard", func(ctx context.Context, s Shard, in Named[string]) (done struct{}, _ error) {
	t, err := s.topicOn(in.Name, in.Request)
	if err == nil {
		err = s.admin().CheckNotResizing(&t)
	}
	if err != nil {
		return done, err
	}
	return done, s.admin().DeleteTopicOn(ctx, in.Name, in.Request)
})

// DeleteTopic deletes a topic with its messages, and the offsets of its groups.
func (m *Service) DeleteTopic(ctx context.Context, c *broker.Caller, name string) error {
	return m.DeleteTopicOn(ctx, c, name, "", false)
}

// DeleteTopicOn is DeleteTopic for one shard, or for all if only is empty. If other shards keep the topic, what is pending has to be discarded.
func (m *Service) DeleteTopicOn(ctx context.Context, c *broker.Caller, name, only string, discard bool) error {
	if err := m.Admit(c, admission.Delete, admission.Topic.Named(name)); err != nil {
		return err
	}
	switch {
	case message.IsLight(name): // each shard has its own
	case only != "":
		var cuts []map[string]shardCut
		t, exists := m.catalog.CatalogTopic(name)
		if configs := t.Configs(m.shards()); exists && len(configs) > 1 && slices.Contains(m.shards(), only) {
			cuts = append(cuts, m.cutsOf(&t, only, shardCut{Whole: true}))
		}
		return m.guard(ctx, c, &t, cuts, discard, func() error {
			_, err := removeTopicOp.On(ctx, m, c, m.Control(), Named[string]{name, only})
			return err
		})
	default:
		only = m.Control()
	}
	_, missing, err := deleteTopicOp.Some(ctx, m, c, only, name)
	return RequireAll(missing, err)
}

// ForgetShard deletes what topics and settings say of a shard that is dropped.
func (m *Service) ForgetShard(ctx context.Context, c *broker.Caller, shard string) error {
	if err := m.opts.ForgetShard(ctx, shard); err != nil {
		return err
	}
	return m.catalog.Admin(c).ForgetShards(ctx, slices.DeleteFunc(slices.Clone(m.shards()), func(s string) bool { return s == shard }))
}
