package kafka

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/message"
)

// storedMembers has the members of groups with their assignments, by GROUP/MEMBER.
var storedMembers = records.Table[coordinator.Stored]("kafka-members")

// groupEpochs has the groups whose latest members have used the consumer protocol, by their names.
var groupEpochs = records.Table[groupEpoch]("kafka-epochs")

// groupEpoch is part of the on-disk format.
type groupEpoch struct {
	ID    uint64 `json:"id,string"` // of the group; the row means nothing for a later group with that name
	Epoch int32  `json:"epoch"`
}

// announceTime bounds how long a shard without a leader delays a join.
const announceTime = 5 * time.Second

// backend implements [coordinator.Backend].
type backend struct{ *Server }

// Load implements [coordinator.Backend].
func (b backend) Load() map[string][]coordinator.Stored {
	groups := map[string][]coordinator.Stored{}
	for row := range storedMembers.Ascend(b.opts.Records, "") {
		group, _, _ := strings.Cut(row.Key, "/")
		groups[group] = append(groups[group], row.Value)
	}
	return groups
}

// Save implements [coordinator.Backend]. It leaves out a member that is too large for a record, so that group rebalances at a new coordinator.
func (b backend) Save(ctx context.Context, group string, members []coordinator.Stored) error {
	var changes []records.Change
	saved := map[string]bool{}
	for _, m := range members {
		if change := storedMembers.Put(group+"/"+m.ID, m); !change.Large() {
			changes, saved[group+"/"+m.ID] = append(changes, change), true
		}
	}
	for _, row := range storedMembers.WithPrefix(b.opts.Records, group+"/") {
		if !saved[row.Key] {
			changes = append(changes, storedMembers.Delete(row.Key))
		}
	}
	return b.opts.Records.WriteAll(ctx, changes...)
}

// Epoch implements [coordinator.Backend].
func (b backend) Epoch(group string) int32 {
	row, _ := groupEpochs.Get(b.opts.Records, group)
	if g, exists := b.catalog.Group(group); !exists || g.ID != row.Value.ID {
		return 0
	}
	return row.Value.Epoch
}

// dropOldEpochs returns the changes that remove the epochs of deleted groups, once those are the majority.
func (b backend) dropOldEpochs() (changes []records.Change) {
	if groupEpochs.Len(b.opts.Records) <= 2*len(b.catalog.Groups()) {
		return nil
	}
	for row := range groupEpochs.Ascend(b.opts.Records, "") {
		if _, exists := b.catalog.Group(row.Key); !exists {
			changes = append(changes, groupEpochs.Delete(row.Key))
		}
	}
	return changes
}

// Update implements [coordinator.Backend]. Of a member that is too large for a record it stores only the ID, so a new coordinator evicts the group.
func (b backend) Update(ctx context.Context, group string, epoch int32, changed []coordinator.Stored, removed []string) error {
	var changes []records.Change
	if b.Epoch(group) == 0 {
		changes = b.dropOldEpochs()
	}
	if g, exists := b.catalog.Group(group); exists && epoch != 0 {
		changes = append(changes, groupEpochs.Put(group, groupEpoch{g.ID, epoch}))
	} else {
		changes = append(changes, groupEpochs.Delete(group))
	}
	for _, id := range removed {
		changes = append(changes, storedMembers.Delete(group+"/"+id))
	}
	for _, m := range changed {
		change := storedMembers.Put(group+"/"+m.ID, m)
		if change.Large() {
			change = storedMembers.Put(group+"/"+m.ID, coordinator.Stored{Member: coordinator.Member{ID: m.ID, Consumer: new(coordinator.Consumer)}})
		}
		changes = append(changes, change)
	}
	return b.opts.Records.WriteAll(ctx, changes...)
}

// Begin implements [coordinator.Backend].
func (b backend) Begin(ctx context.Context, group string, first *coordinator.Client) {
	if t := b.opts.Transactions.Coordinator(); t != nil && len(t.Unstable(group)) > 0 { // its commit would undo a reset
		return
	}
	_ = b.gateway.Open(first.Identity, nil).EndResets(ctx, group) // otherwise the first commit has the members read the offsets again
}

// Attach implements [coordinator.Backend].
func (b backend) Attach(group, memberID string, c *coordinator.Client, evict func()) coordinator.Presence {
	p := &presence{server: b.Server, group: group, id: memberID, client: *c, evict: evict}
	p.Session = b.gateway.Open(c.Identity, p)
	return p
}

// Subscribed implements [coordinator.Backend].
func (backend) Subscribed(protocolType string, metadata []byte) []string {
	return topicsIn(protocolType, metadata)
}

// Match implements [coordinator.Backend].
func (b backend) Match(pattern *regexp.Regexp) (topics []string) {
	system := b.opts.Manage.SystemTopics()
	for _, row := range b.catalog.Topics() {
		if name, ok := kafkaTopic(row.Name); ok && !system(row.Name) && pattern.MatchString(name) {
			topics = append(topics, name)
		}
	}
	return topics
}

// MayConsume implements [coordinator.Backend].
func (b backend) MayConsume(group string, c *coordinator.Client, topic string) bool {
	return b.catalog.Permits(&broker.Caller{Identity: c.Identity}, admission.Consume, admission.Consumption(group, names.StoredTopic(topic)))
}

// Topic implements [coordinator.Backend].
func (b backend) Topic(ctx context.Context, reader *coordinator.Client, name string) (coordinator.Topic, error) {
	row, exists := b.catalog.Topic(names.StoredTopic(name))
	if !exists || !legalTopic(name) || b.opts.Manage.SystemTopics()(row.Name) {
		return coordinator.Topic{}, nil
	}
	tables, err := b.gateway.Open(reader.Identity, nil).Partitions(ctx, row)
	return coordinator.Topic{ID: (&topic{Topic: row}).id(), Partitions: tables[0].Len()}, err
}

// Shards implements [coordinator.Backend].
func (b backend) Shards(topics []string) coordinator.TopicShards {
	byTopic, shards := coordinator.TopicShards{}, b.opts.Incarnations()
	for _, name := range storedTopics(topics) {
		t, exists := b.catalog.Topic(name)
		if !exists {
			continue
		}
		byTopic[name] = map[string]int{}
		for shard, incarnation := range shards {
			if _, ok := t.On(shard); ok {
				byTopic[name][shard] = incarnation
			}
		}
	}
	return byTopic
}

// Watch implements [coordinator.Backend].
func (b backend) Watch() (changed func() bool) {
	signal, shards := b.catalog.Changed(), b.opts.Incarnations()
	_, next, _ := b.catalog.ChangedTopics(-1)
	return func() bool {
		select {
		case <-signal: // also for groups and records, such as the coordinator's own
			later := b.catalog.Changed()
			topics, end, complete := b.catalog.ChangedTopics(next)
			if len(topics) > 0 || !complete {
				return true
			}
			signal, next = later, end
		default:
		}
		return !maps.Equal(shards, b.opts.Incarnations())
	}
}

// Paused implements [coordinator.Backend].
func (b backend) Paused(group string) bool {
	g, exists := b.catalog.Group(group)
	return exists && breaker.Held(&g)
}

// presence is a member as a client of all shards, so that they admit its subscriptions, and lag, alarms and the console show it.
type presence struct {
	*gateway.Session
	server    *Server
	group, id string
	client    coordinator.Client
	evict     func()
}

// Announce implements [coordinator.Presence].
func (p *presence) Announce(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	defer p.server.useGroup(ctx, p.group)()
	software := p.client.Software
	return p.Join(ctx, gateway.Member{
		ID: p.id, Group: p.group, Topics: storedTopics(topics), Language: languageOf(software), Software: software,
	})
}

// topicsIn returns Kafka's names of the topics in a member's metadata.
func topicsIn(protocolType string, metadata []byte) []string {
	var said kmsg.ConsumerMemberMetadata
	if protocolType != coordinator.ConsumerProtocol {
		return nil
	}
	_ = said.ReadFrom(metadata) // the topics come first, and some clients omit later fields of their version
	return said.Topics
}

// storedTopics returns MetaQ's names of those topics that can exist.
func storedTopics(topics []string) (stored []string) {
	for _, topic := range topics {
		if legalTopic(topic) && len(topic) <= message.MaxTopic {
			stored = append(stored, names.StoredTopic(topic))
		}
	}
	slices.Sort(stored)
	return slices.Compact(stored)
}

// languageOf names the language of a client as the classic protocol spells it.
func languageOf(software string) string {
	switch {
	case strings.Contains(software, "java"):
		return "JAVA"
	case strings.Contains(software, "python"):
		return "PYTHON"
	case strings.HasPrefix(software, "kgo"), strings.HasPrefix(software, "sarama"):
		return "GO"
	}
	return "OTHER"
}

// OffsetsReset implements [gateway.Peer].
func (p *presence) OffsetsReset(*clients.ClientReset) { p.evict() }
