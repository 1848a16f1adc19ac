package kafka

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/message"
)

// storedMembers has the members of the last complete assignments, by GROUP/MEMBER.
var storedMembers = records.Table[coordinator.Stored]("kafka-members")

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

// Begin implements [coordinator.Backend].
func (b backend) Begin(ctx context.Context, group string, first *coordinator.Client) {
	_ = b.gateway.Open(first.Identity, nil).EndResets(ctx, group) // otherwise the first commit has the members read the offsets again
}

// Attach implements [coordinator.Backend].
func (b backend) Attach(group, memberID string, c *coordinator.Client, evict func()) coordinator.Presence {
	p := &presence{server: b.Server, group: group, id: memberID, client: *c, evict: evict}
	p.Session = b.gateway.Open(c.Identity, p)
	return p
}

// Shards implements [coordinator.Backend].
func (b backend) Shards(protocolType string, metadata []byte) coordinator.TopicShards {
	byTopic, shards := coordinator.TopicShards{}, b.opts.Incarnations()
	for _, name := range subscribedTopics(protocolType, metadata) {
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
	topics, shards := b.catalog.Changed(), b.opts.Incarnations()
	return func() bool {
		select {
		case <-topics:
			return true
		default:
			return !maps.Equal(shards, b.opts.Incarnations())
		}
	}
}

// Paused implements [coordinator.Backend].
func (b backend) Paused(group string) bool {
	g, exists := b.catalog.Group(group)
	return exists && (breaker.KeptOpen(&g) || !g.ConsumeEnable)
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
func (p *presence) Announce(ctx context.Context, protocolType string, metadata []byte) error {
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	defer p.server.useGroup(ctx, p.group)()
	software := p.client.Software
	return p.Join(ctx, gateway.Member{
		ID: p.id, Group: p.group, Topics: subscribedTopics(protocolType, metadata), Language: languageOf(software), Software: software,
	})
}

// subscribedTopics returns MetaQ's names of the topics in a member's metadata.
func subscribedTopics(protocolType string, metadata []byte) (stored []string) {
	var said kmsg.ConsumerMemberMetadata
	if protocolType != coordinator.ConsumerProtocol {
		return nil
	}
	_ = said.ReadFrom(metadata) // the topics come first, and some clients omit later fields of their version
	for _, topic := range said.Topics {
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
