package manage

import (
	"cmp"
	"context"
	"maps"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/collector"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/state/partitions"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// maxQueues is how many queues of a topic or group are shown.
const maxQueues = 1000

// TopicSummary is a topic in a list.
type TopicSummary struct {
	Name     string   `json:"name"`
	Shards   []string `json:"shards"`
	Queues   int32    `json:"queues" doc:"In all shards."`
	Messages int64    `json:"messages" doc:"That are stored."`
	System   bool     `json:"system,omitempty"`
	TopicUsage
}

// TopicUsage is the space that a topic takes, and the warnings about its sends.
type TopicUsage struct {
	sample.Size
	ShardSizes map[string]sample.Size `json:"shard_sizes,omitempty" doc:"By shard."`
	Warnings   sample.SendWarnings    `json:"warnings" doc:"Counted by the leaders of the shards since their start."`
}

func (s Shard) topicUsage(u collector.Usage) TopicUsage {
	return TopicUsage{u.Size, map[string]sample.Size{s.Name: u.Size}, u.Warnings}
}

// add adds the answer of a shard that has the topic.
func (u *TopicUsage) add(shard TopicUsage) {
	if u.ShardSizes == nil {
		u.ShardSizes = map[string]sample.Size{}
	}
	maps.Copy(u.ShardSizes, shard.ShardSizes)
	u.Add(shard.Size)
	u.Warnings.Add(shard.Warnings)
}

func stored(queues []admin.QueueStats) (messages int64) {
	for _, q := range queues {
		messages += int64(max(q.Max-q.Min, 0)) - q.Aborted
	}
	return messages
}

// hosted finds a topic, unless all its messages are in another shard.
func (s Shard) hosted(name string) (entry.Topic, bool) {
	t, ok := s.Topic(name)
	return t, ok && (cmp.Or(admin.HomeShardOf(&t), s.Name) == s.Name || stored(s.admin().Bounds(name)) > 0)
}

var topicSizesOp = DefineRead("topic-sizes", func(_ context.Context, s Shard, names []string) ([]TopicSummary, error) {
	list, usage := make([]TopicSummary, len(names)), s.Sampler.Usage(names...)
	for i, name := range names {
		if t, ok := s.hosted(name); ok {
			list[i] = TopicSummary{Shards: []string{s.Name}, Queues: max(t.ReadQueues, t.WriteQueues), Messages: stored(s.admin().Bounds(name))}
			list[i].TopicUsage = s.topicUsage(usage[i])
		}
	}
	return list, nil
})

// Topics lists topics by name.
func (m *Service) Topics(ctx context.Context, c *broker.Caller, q NameQuery) (page Page[TopicSummary], err error) {
	if err := m.Admit(c, admission.View, admission.Topic.Any()); err != nil {
		return page, err
	}
	system := m.SystemTopics()
	names := q.Select(m.catalog.Admin(c).TopicNames(), system)
	page = ConvertPage(names, func(name string) TopicSummary { return TopicSummary{Name: name, System: system(name)} })
	var parts [][]TopicSummary
	parts, page.Missing, err = topicSizesOp.All(ctx, m, c, names.Items)
	for _, list := range parts {
		for i, p := range list {
			t := &page.Items[i]
			t.Shards, t.Queues, t.Messages = append(t.Shards, p.Shards...), t.Queues+p.Queues, t.Messages+p.Messages
			if len(p.Shards) > 0 {
				t.add(p.TopicUsage)
			}
		}
	}
	return page, err
}

// Topic is a topic in all shards.
type Topic struct {
	Name          string                 `json:"name"`
	ID            string                 `json:"id,omitempty" doc:"Changes when the topic is deleted and made again. Absent for the system's, and for those that an older release has made."`
	Config        TopicConfig            `json:"config" doc:"On the first of its shards."`
	ShardConfigs  map[string]TopicConfig `json:"shard_configs,omitempty" doc:"By shard, if the shards differ."`
	Shards        []string               `json:"shards"`
	Messages      int64                  `json:"messages" doc:"That are stored."`
	Rate          float64                `json:"rate" doc:"Messages a second, in the last minute."`
	Queues        []Queue                `json:"queues" doc:"The first 1,000."`
	QueuesOmitted int                    `json:"queues_omitted,omitempty"`
	Groups        []string               `json:"groups" doc:"That consume it."`
	Senders       []string               `json:"senders" doc:"The hosts from which its newest messages came."`
	Missing       []string               `json:"missing,omitempty" doc:"Shards that did not answer."`
	Resize        *Resize                `json:"resize,omitempty" doc:"The change of its queues that is under way."`
	TopicUsage
}

// ConfigOn returns the configuration on a shard; Config if the shards do not differ, or if the shard does not have the topic.
func (t *Topic) ConfigOn(shard string) TopicConfig {
	if config, ok := t.ShardConfigs[shard]; ok {
		return config
	}
	return t.Config
}

// Queue describes the contents of one queue.
type Queue struct {
	Shard      string    `json:"shard"`
	Queue      int32     `json:"queue"`
	Min        int64     `json:"min" doc:"The offset of the oldest message."`
	Max        int64     `json:"max" doc:"The offset that the next message gets."`
	LastStored time.Time `json:"last_stored,omitzero"`
	Partition  *int32    `json:"partition,omitempty" doc:"Its number for Kafka's clients, once one has used the topic."`
}

var topicOp = DefineRead("topic", func(ctx context.Context, s Shard, name string) (Topic, error) {
	found, ok := s.hosted(name)
	if !ok {
		return Topic{}, NoTopic(name)
	}
	a := s.admin()
	bounds := a.Bounds(name)
	t := Topic{
		Name: name, Config: topicConfig(&found), Shards: []string{s.Name}, Messages: stored(bounds), Rate: s.Meters.PutRate(name), Groups: a.GroupsOf(name),
		TopicUsage: s.topicUsage(s.Sampler.Usage(name)[0]),
	}
	for _, q := range cut(bounds, &t.QueuesOmitted) {
		t.Queues = append(t.Queues, Queue{s.Name, q.Queue, int64(q.Min), int64(q.Max), TimeFromMillis(a.StoredAt(name, q.Queue, q.Max-1)), nil})
	}
	read := 0
	_, err := a.Scan(ctx, &admin.Scan{Topic: name, Backward: true, UntilOffset: math.MaxInt64, Max: 32}, func(r *message.Record) bool {
		t.Senders, read = append(t.Senders, r.BornHost.Addr().String()), read+len(r.Body)
		return read < 1<<20
	})
	return t, err
})

// cut truncates a list to maxQueues items, and counts the rest in omitted.
func cut[T any](list []T, omitted *int) []T {
	n := min(len(list), maxQueues)
	*omitted += len(list) - n
	return append([]T{}, list[:n]...)
}

// Topic shows a topic.
func (m *Service) Topic(ctx context.Context, c *broker.Caller, name string) (Topic, error) {
	if err := m.Admit(c, admission.View, admission.Topic.Named(name)); err != nil {
		return Topic{}, err
	}
	parts, missing, err := topicOp.ofTopic(ctx, m, c, name, name)
	if err != nil {
		return Topic{}, err
	}
	t := parts[0]
	listed, _ := m.catalog.CatalogTopic(name) // a leader of an older release would leave it out
	t.ID, t.Resize = entry.IDText(listed.ID), m.resizing(name)
	if t.Resize != nil && t.Resize.Draining() {
		t.Resize.Plan, _ = m.plan(ctx, &listed, m.drainCuts(&listed), true) // the drain logs the same error
	}
	if slices.ContainsFunc(parts, func(p Topic) bool { return !reflect.DeepEqual(p.Config, t.Config) }) {
		t.ShardConfigs = map[string]TopicConfig{}
		for _, p := range parts {
			t.ShardConfigs[p.Shards[0]] = p.Config
		}
	}
	t.TopicUsage = TopicUsage{}
	for _, p := range parts {
		t.add(p.TopicUsage)
	}
	for _, p := range parts[1:] {
		t.Shards, t.Queues = append(t.Shards, p.Shards...), append(t.Queues, p.Queues...)
		t.Groups, t.Senders = append(t.Groups, p.Groups...), append(t.Senders, p.Senders...)
		t.Messages, t.Rate, t.QueuesOmitted = t.Messages+p.Messages, t.Rate+p.Rate, t.QueuesOmitted+p.QueuesOmitted
	}
	t.Queues, t.Groups, t.Senders, t.Missing = cut(t.Queues, &t.QueuesOmitted), Distinct(t.Groups), Distinct(t.Senders), missing
	numberQueues(t.Queues, partitions.Of(m.catalog.Records, &listed))
	return t, nil
}
