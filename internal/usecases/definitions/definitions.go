package definitions

import (
	"cmp"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// Bits of a topic's permission.
const permTemplate, permWrite, permRead = 1, 2, 4

// Set is a set of topic and group definitions.
type Set struct {
	Topics []Topic `json:"topics,omitempty"`
	Groups []Group `json:"groups,omitempty"`
}

// Topic is a topic with one configuration for all shards, or with one for each shard that is listed.
type Topic struct {
	Name string `json:"name"`
	TopicSettings
	Shards map[string]TopicSettings `json:"shards,omitempty" doc:"In place of the other fields. Shards that are not listed stay as they are."`
}

// TopicSettings is a topic on one shard. What it leaves out stays as it is, or has its default in a new topic.
type TopicSettings struct {
	Queues      *int32            `json:"queues,omitempty" doc:"For reading and writing, in each shard. Default: default-topic-queues."`
	ReadQueues  *int32            `json:"read_queues,omitempty"`
	WriteQueues *int32            `json:"write_queues,omitempty"`
	Readable    *bool             `json:"readable,omitempty"`
	Writable    *bool             `json:"writable,omitempty"`
	Template    *bool             `json:"template,omitempty" doc:"Producers may name it as the template of new topics."`
	Ordered     *bool             `json:"ordered,omitempty"`
	MultiTag    *bool             `json:"multi_tag,omitempty"`
	SysFlag     *int32            `json:"sys_flag,omitempty"`
	Attributes  map[string]string `json:"attributes,omitempty" doc:"An empty value removes one."`
}

// unless returns a pointer to value, or nil if value equals the default usual.
func unless[T comparable](usual, value T) *T {
	if value == usual {
		return nil
	}
	return &value
}

func or[T any](value *T, usual T) T { return *cmp.Or(value, &usual) }

func orNil(attributes map[string]string) map[string]string {
	if len(attributes) == 0 {
		return nil
	}
	return maps.Clone(attributes)
}

// SettingsOf describes the configuration of one shard.
func SettingsOf(t *entry.Topic) TopicSettings {
	s := TopicSettings{
		Queues: new(t.ReadQueues), Readable: unless(true, t.Perm&permRead != 0), Writable: unless(true, t.Perm&permWrite != 0),
		Template: unless(false, t.Perm&permTemplate != 0), Ordered: unless(false, t.Order), MultiTag: unless(false, t.MultiTag), SysFlag: unless(0, t.SysFlag),
		Attributes: orNil(t.Attributes),
	}
	if t.ReadQueues != t.WriteQueues {
		s.Queues, s.ReadQueues, s.WriteQueues = nil, new(t.ReadQueues), new(t.WriteQueues)
	}
	return s
}

// TopicOf describes a row of the control shard.
func TopicOf(row *entry.Topic) Topic {
	if row.Shards == nil {
		return Topic{Name: row.Name, TopicSettings: SettingsOf(row)}
	}
	t := Topic{Name: row.Name, Shards: map[string]TopicSettings{}}
	for shard, config := range row.Shards {
		t.Shards[shard] = SettingsOf(&config)
	}
	return t
}

// NewTopic returns the configuration of a topic whose settings name nothing.
func NewTopic(queues int32) entry.Topic {
	return entry.Topic{ReadQueues: queues, WriteQueues: queues, Perm: permRead | permWrite}
}

// NamesQueues reports whether the settings have a number of queues.
func (s *TopicSettings) NamesQueues() bool {
	return cmp.Or(s.Queues, s.ReadQueues, s.WriteQueues) != nil
}

// Apply returns a configuration with the fields that the settings name. For a [NewTopic], it is the inverse of SettingsOf.
func (s *TopicSettings) Apply(old entry.Topic) entry.Topic {
	t := entry.Topic{
		ReadQueues: or(s.ReadQueues, or(s.Queues, old.ReadQueues)), WriteQueues: or(s.WriteQueues, or(s.Queues, old.WriteQueues)),
		MultiTag: or(s.MultiTag, old.MultiTag), SysFlag: or(s.SysFlag, old.SysFlag), Order: or(s.Ordered, old.Order), Attributes: map[string]string{},
	}
	for bit, on := range map[int32]*bool{permRead: s.Readable, permWrite: s.Writable, permTemplate: s.Template} {
		if or(on, old.Perm&bit != 0) {
			t.Perm |= bit
		}
	}
	maps.Copy(t.Attributes, old.Attributes)
	for name, value := range s.Attributes {
		t.Attributes[name] = value
		if value == "" {
			delete(t.Attributes, name)
		}
	}
	return t
}

// Group is a consumer group.
type Group struct {
	Name           string            `json:"name"`
	Consume        *bool             `json:"consume,omitempty"`
	Broadcast      *bool             `json:"broadcast,omitempty"`
	FromMin        *bool             `json:"from_min,omitempty"`
	Orderly        bool              `json:"orderly,omitempty"`
	Notify         *bool             `json:"notify,omitempty"`
	RetryMax       *int32            `json:"retry_max,omitempty"`
	RetryQueues    *int32            `json:"retry_queues,omitempty"`
	RetryPolicy    string            `json:"retry_policy,omitempty" doc:"RocketMQ's groupRetryPolicy, in JSON."`
	TimeoutMinutes *int32            `json:"timeout_minutes,omitempty"`
	SysFlag        int32             `json:"sys_flag,omitempty"`
	Attributes     map[string]string `json:"attributes,omitempty"`
	Forbidden      []string          `json:"forbidden,omitempty" doc:"Topics that it may not read."`
	Pop            map[string]int32  `json:"pop,omitempty" doc:"The topics that its push consumers pop, each with the number of further members that share a queue; 0: all."`
}

// GroupOf describes a group. pop is as in [Group].
func GroupOf(g *entry.Group, pop map[string]int32) Group {
	usual := entry.DefaultGroup(g.Name)
	return Group{
		Name: g.Name, Consume: unless(usual.ConsumeEnable, g.ConsumeEnable), Broadcast: unless(usual.BroadcastEnable, g.BroadcastEnable),
		FromMin: unless(usual.FromMinEnable, g.FromMinEnable), Orderly: g.Orderly, Notify: unless(usual.NotifyIDsChanged, g.NotifyIDsChanged),
		RetryMax: unless(usual.RetryMaxTimes, g.RetryMaxTimes), RetryQueues: unless(usual.RetryQueues, g.RetryQueues), RetryPolicy: g.RetryPolicy,
		TimeoutMinutes: unless(usual.TimeoutMinutes, g.TimeoutMinutes), SysFlag: g.SysFlag, Attributes: orNil(g.Attributes),
		Forbidden: slices.Compact(slices.Sorted(slices.Values(g.Forbidden))), Pop: pop,
	}
}

// Entry converts the definition to a group entry. It is the inverse of GroupOf.
func (g *Group) Entry() entry.Group {
	e := entry.DefaultGroup(g.Name)
	e.ConsumeEnable, e.BroadcastEnable, e.FromMinEnable = or(g.Consume, e.ConsumeEnable), or(g.Broadcast, e.BroadcastEnable), or(g.FromMin, e.FromMinEnable)
	e.NotifyIDsChanged, e.RetryMaxTimes, e.RetryQueues = or(g.Notify, e.NotifyIDsChanged), or(g.RetryMax, e.RetryMaxTimes), or(g.RetryQueues, e.RetryQueues)
	e.TimeoutMinutes = or(g.TimeoutMinutes, e.TimeoutMinutes)
	e.Orderly, e.RetryPolicy, e.SysFlag, e.Attributes, e.Forbidden = g.Orderly, g.RetryPolicy, g.SysFlag, g.Attributes, g.Forbidden
	return e
}
