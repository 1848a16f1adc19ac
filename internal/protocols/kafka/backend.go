package kafka

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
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
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// storedMembers has the members of the last complete assignments, by GROUP/MEMBER.
var storedMembers = records.Table[coordinator.Stored]("kafka-members")

// announceTime bounds how long a shard without a leader holds up a join.
const announceTime = 5 * time.Second

// backend implements [coordinator.Backend].
type backend struct{ *Server }

// Load implements [coordinator.Backend].
func (b backend) Load() map[string][]coordinator.Stored {
	groups := map[string][]coordinator.Stored{}
	for row := range storedMembers.Ascend(b.catalog.Records, "") {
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
	for _, row := range storedMembers.WithPrefix(b.catalog.Records, group+"/") {
		if !saved[row.Key] {
			changes = append(changes, storedMembers.Delete(row.Key))
		}
	}
	return b.catalog.Records.WriteAll(ctx, changes...)
}

// Begin implements [coordinator.Backend].
func (b backend) Begin(ctx context.Context, group string, first *coordinator.Client) {
	_ = b.opts.Gateway.Open(first.Identity, nil).EndResets(ctx, group) // otherwise the first commit has the members read the offsets again
}

// Attach implements [coordinator.Backend].
func (b backend) Attach(group, memberID string, c *coordinator.Client, evict func()) coordinator.Presence {
	p := &presence{group: group, id: memberID, client: *c, evict: evict}
	p.Session = b.opts.Gateway.Open(c.Identity, p)
	return p
}

// Shards implements [coordinator.Backend].
func (b backend) Shards(protocolType string, metadata []byte) coordinator.TopicShards {
	byTopic, shards := coordinator.TopicShards{}, b.opts.Incarnations()
	for _, name := range subscribedTopics(protocolType, metadata) {
		t, exists := b.catalog.CatalogTopic(name)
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

// Held implements [coordinator.Backend].
func (b backend) Held(group string) bool {
	g, exists := b.catalog.Group(group)
	return exists && (breaker.KeptOpen(&g) || !g.ConsumeEnable)
}

// presence is a member as a client of all shards, so that they admit its subscriptions, and lag, alarms and the console show it.
type presence struct {
	*gateway.Session
	group, id string
	client    coordinator.Client
	evict     func()
}

// Announce implements [coordinator.Presence].
func (p *presence) Announce(ctx context.Context, protocolType string, metadata []byte) error {
	consumer := &clients.Consumer{Group: p.group, Type: clients.ConsumeActively, Model: clients.Clustering, From: "CONSUME_FROM_LAST_OFFSET"}
	for _, topic := range subscribedTopics(protocolType, metadata) {
		consumer.Subscriptions = append(consumer.Subscriptions, clients.Subscription{Topic: topic, Type: "TAG", Expression: "*"})
	}
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	return p.Heartbeat(ctx, &clients.Heartbeat{
		ClientID: p.id, Language: languageOf(p.client.Software), Release: cmp.Or(p.client.Software, "unknown"), Consumers: []*clients.Consumer{consumer},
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

var errNoQuestions = errors.New("a Kafka consumer answers no questions of the server")

// Addr implements [clients.Peer].
func (p *presence) Addr() netip.AddrPort { return p.client.Identity.Addr }

// OffsetsReset implements [clients.Peer].
func (p *presence) OffsetsReset(*clients.ClientReset) { p.evict() }

// ConsumersChanged implements [clients.Peer]. The coordinator knows that first.
func (*presence) ConsumersChanged(string) {}

// CheckTransaction implements [clients.Peer]. A member is no producer.
func (*presence) CheckTransaction(*clients.TransactionCheck) {}

// PushReply implements [clients.Peer].
func (*presence) PushReply(context.Context, *clients.PushedReply) error { return errNoQuestions }

// RunningInfo implements [clients.Peer].
func (*presence) RunningInfo(context.Context, string, string, bool) (clients.Told, error) {
	return unanswerable(), nil
}

// ConsumeNow implements [clients.Peer].
func (*presence) ConsumeNow(context.Context, *clients.DirectMessage) (clients.Told, error) {
	return unanswerable(), nil
}

// ConsumerOffsets implements [clients.Peer].
func (*presence) ConsumerOffsets(context.Context, string, string) (map[int32]message.QueueOffset, error) {
	return nil, errNoQuestions
}

// unanswerable is the client's own result, because asking through another shard would not help.
func unanswerable() clients.Told {
	return clients.Told{Code: protocol.RespRequestCodeNotSupported, Remark: errNoQuestions.Error()}
}
