package manage

import (
	"context"
	"maps"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/message"
)

// GroupConfig is how a consumer group is configured.
type GroupConfig struct {
	Consume        bool              `json:"consume" doc:"Its members get messages."`
	Broadcast      bool              `json:"broadcast" doc:"They may broadcast."`
	FromMin        bool              `json:"from_min"`
	Orderly        bool              `json:"orderly"`
	Notify         bool              `json:"notify" doc:"They are told when others come and go."`
	RetryMax       int32             `json:"retry_max" doc:"Retries before a message is a dead letter."`
	RetryQueues    int32             `json:"retry_queues"`
	TimeoutMinutes int32             `json:"timeout_minutes"`
	Attributes     map[string]string `json:"attributes,omitempty"`
	Warnings       []string          `json:"warnings,omitempty" cbor:"-" doc:"About settings that do not act on the group's present consumers."`
}

func groupConfig(g *entry.Group) GroupConfig {
	return GroupConfig{
		Consume: g.ConsumeEnable, Broadcast: g.BroadcastEnable, FromMin: g.FromMinEnable, Orderly: g.Orderly, Notify: g.NotifyIDsChanged,
		RetryMax: g.RetryMaxTimes, RetryQueues: g.RetryQueues, TimeoutMinutes: g.TimeoutMinutes, Attributes: maps.Clone(g.Attributes),
	}
}

// GroupChange is a partial group configuration, which is applied to the defaults or to the current configuration.
type GroupChange struct {
	Consume        *bool             `json:"consume,omitempty"`
	Broadcast      *bool             `json:"broadcast,omitempty"`
	FromMin        *bool             `json:"from_min,omitempty"`
	Orderly        *bool             `json:"orderly,omitempty"`
	Notify         *bool             `json:"notify,omitempty"`
	RetryMax       *int32            `json:"retry_max,omitempty" minimum:"-1"`
	RetryQueues    *int32            `json:"retry_queues,omitempty" minimum:"0" maximum:"65536"`
	TimeoutMinutes *int32            `json:"timeout_minutes,omitempty" minimum:"1"`
	Attributes     map[string]string `json:"attributes,omitempty" maxProperties:"64" doc:"An empty value removes one."`
}

// NewGroup is a consumer group that is to be created.
type NewGroup struct {
	Name string `json:"name" example:"billing"`
	GroupChange
}

// maxAttributeBytes bounds the attributes of a group, which may have any names.
const maxAttributeBytes = 8 << 10

// store changes a group, and stores it.
func (ch *GroupChange) store(ctx context.Context, s Shard, g entry.Group) (GroupConfig, error) {
	size := 0
	for _, attributes := range []map[string]string{ch.Attributes, g.Attributes} {
		for name, value := range attributes {
			if to, changed := ch.Attributes[name]; value != "" && (!changed || to == value) {
				size += len(name) + len(value)
			}
		}
	}
	if len(ch.Attributes) > 0 && size > maxAttributeBytes {
		return GroupConfig{}, invalid("the attributes would have %d bytes, the limit is %d", size, maxAttributeBytes)
	}
	set(&g.ConsumeEnable, ch.Consume)
	set(&g.BroadcastEnable, ch.Broadcast)
	set(&g.FromMinEnable, ch.FromMin)
	set(&g.Orderly, ch.Orderly)
	set(&g.NotifyIDsChanged, ch.Notify)
	set(&g.RetryMaxTimes, ch.RetryMax)
	set(&g.RetryQueues, ch.RetryQueues)
	set(&g.TimeoutMinutes, ch.TimeoutMinutes)
	g.Attributes = attributeEdits(entry.Established(g.Attributes), ch.Attributes) // each change ends the expiry unless it asks for it
	err := s.admin().PutGroup(ctx, g)
	g, _ = s.Group(g.Name)
	return groupConfig(&g), WithDefaultReason(err, refusal.InvalidParameter)
}

var createGroupOp = defineChange("create-group", func(ctx context.Context, s Shard, in Named[GroupChange]) (GroupConfig, error) {
	if _, ok := s.Group(in.Name); ok {
		return GroupConfig{}, &refusal.Error{Reason: refusal.Conflict, Text: "group " + in.Name + " exists already", Next: "change it, or choose another name"}
	}
	return in.Request.store(ctx, s, entry.DefaultGroup(in.Name))
})

// CreateGroup creates a consumer group. The reason Conflict says that it exists.
func (m *Service) CreateGroup(ctx context.Context, c *broker.Caller, name string, ch GroupChange) (GroupConfig, error) {
	name, ch.Attributes = names.StoredGroup(name), definitions.StoredAttributes(ch.Attributes)
	return createGroupOp.Admitted(ctx, m, c, admission.Create, admission.Group.Named(name), m.Control(), Named[GroupChange]{name, ch})
}

var updateGroupOp = defineChange("update-group", func(ctx context.Context, s Shard, in Named[GroupChange]) (GroupConfig, error) {
	g, ok := s.Group(in.Name)
	if !ok {
		return GroupConfig{}, NoGroup(in.Name)
	}
	return in.Request.store(ctx, s, g)
})

// UpdateGroup changes a consumer group.
func (m *Service) UpdateGroup(ctx context.Context, c *broker.Caller, name string, ch GroupChange) (GroupConfig, error) {
	ch.Attributes = definitions.StoredAttributes(ch.Attributes)
	config, err := updateGroupOp.Admitted(ctx, m, c, admission.Change, admission.Group.Named(name), m.Control(), Named[GroupChange]{name, ch})
	if err == nil {
		caveats := m.Caveats(ctx, c, name)
		config.Warnings = caveats.Of(&config)
	}
	return config, err
}

// GroupDeletion has the options for deleting a group: what is deleted with it.
type GroupDeletion struct {
	KeepOffsets bool `query:"keep_offsets" doc:"A new group of that name goes on from there."`
	Topics      bool `query:"topics" doc:"Also delete its retries and dead letters."`
}

// BelongsToGroup reports whether a topic contains the retries or dead letters of a group.
func BelongsToGroup(topic, group string) bool {
	return topic == message.RetryTopic(group) || topic == message.DLQTopic(group) || strings.HasPrefix(topic, message.PopRetryTopicV2(group, ""))
}

var deleteGroupOp = defineChange("delete-group", func(ctx context.Context, s Shard, in Named[GroupDeletion]) (done struct{}, _ error) {
	if _, ok := s.Group(in.Name); !ok {
		return done, NoGroup(in.Name)
	}
	for _, t := range s.admin().TopicNames() { // first, so that the request can be repeated if one fails
		if in.Request.Topics && BelongsToGroup(t, in.Name) {
			if err := s.admin().DeleteTopic(ctx, t); err != nil {
				return done, err
			}
		}
	}
	return done, s.admin().DeleteGroup(ctx, in.Name, !in.Request.KeepOffsets)
})

// DeleteGroup deletes a consumer group.
func (m *Service) DeleteGroup(ctx context.Context, c *broker.Caller, name string, d GroupDeletion) error {
	_, err := deleteGroupOp.Admitted(ctx, m, c, admission.Delete, admission.Group.Named(name), m.Control(), Named[GroupDeletion]{name, d})
	return err
}
