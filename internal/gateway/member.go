package gateway

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/leader"
)

// departure takes a client out of a group of producers and one of consumers ("": none).
type departure struct{ ClientID, Producer, Consumer string }

type lockRequest struct {
	Group, ClientID string
	Queues          []clients.QueueID
}

var (
	heartbeatOp  = leader.Op[*clients.Heartbeat, none]{Name: "heartbeat", Repeatable: true}
	unregisterOp = leader.Op[departure, none]{Name: "unregister", Repeatable: true}
	partnersOp   = leader.Op[string, []string]{Name: "partners", Repeatable: true}
	lockOp       = leader.Op[lockRequest, []clients.QueueID]{Name: "lock", Repeatable: true}
	unlockOp     = leader.Op[lockRequest, none]{Name: "unlock", Repeatable: true}
)

func (g *Gateway) handleMembers() {
	handle(g, heartbeatOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, h *clients.Heartbeat) (none, error) {
		return none{}, b.Heartbeat(ctx, c, cloneHeartbeat(h))
	})
	handle(g, unregisterOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, d departure) (none, error) {
		return none{}, b.Unregister(ctx, c, d.ClientID, d.Producer, d.Consumer)
	})
	handle(g, partnersOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, group string) ([]string, error) {
		return b.Partners(ctx, c, group)
	})
	handle(g, lockOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r lockRequest) ([]clients.QueueID, error) {
		return b.Lock(ctx, c, r.Group, r.ClientID, r.Queues)
	})
	handle(g, unlockOp, func(ctx context.Context, b *broker.Broker, c *broker.Caller, r lockRequest) (none, error) {
		return none{}, b.Unlock(ctx, c, r.Group, r.ClientID, r.Queues)
	})
}

// cloneHeartbeat copies a heartbeat for a broker, which changes and keeps it.
func cloneHeartbeat(h *clients.Heartbeat) *clients.Heartbeat {
	own := *h
	own.Producers, own.Consumers = slices.Clone(h.Producers), make([]*clients.Consumer, len(h.Consumers))
	for i, c := range h.Consumers {
		own.Consumers[i] = new(*c)
		own.Consumers[i].Subscriptions = slices.Clone(c.Subscriptions)
	}
	return &own
}

// Member describes a consumer that wants all messages of some topics, and shares them with the other members of its group.
type Member struct {
	ID, Group string
	Topics    []string
	// Language and Software describe the client library in lists of clients. They may be empty.
	Language, Software string
	// Leases means that the member receives and acknowledges single messages. Otherwise it reads queues and commits offsets.
	Leases bool
}

// Join admits a member's subscriptions, and shows the member in lag, alarms and lists of clients. It replaces an earlier Join, and must be
// repeated within client-expiry. The session needs a peer.
func (s *Session) Join(ctx context.Context, m Member) error {
	c := &clients.Consumer{Group: m.Group, Type: clients.ConsumeActively, Model: clients.Clustering, From: "CONSUME_FROM_LAST_OFFSET"}
	if m.Leases {
		c.Type = clients.ConsumePop
	}
	for _, topic := range m.Topics {
		c.Subscriptions = append(c.Subscriptions, clients.Subscription{Topic: topic, Type: "TAG", Expression: "*"})
	}
	return s.Heartbeat(ctx, &clients.Heartbeat{
		ClientID: m.ID, Language: cmp.Or(m.Language, "OTHER"), Release: cmp.Or(m.Software, "unknown"), Consumers: []*clients.Consumer{c},
	})
}

// Heartbeat tells the shards who the client is and what it subscribes. A shard that is down learns it when it has a leader again.
func (s *Session) Heartbeat(ctx context.Context, h *clients.Heartbeat) error {
	if s.peer != nil && h.ClientID != "" {
		s.mu.Lock()
		s.beatAt = time.Now()
		if !h.KeepSubscriptions {
			s.beat = cloneHeartbeat(h)
		}
		s.mu.Unlock()
	}
	return callAll(ctx, s, s.presentShards(h), heartbeatOp, h)
}

// Unregister takes the client out of a group of producers and one of consumers ("": none), on all shards. The messages whose leases the
// session was renewing for that group come again at once.
func (s *Session) Unregister(ctx context.Context, clientID, producer, consumer string) error {
	d := departure{clientID, producer, consumer}
	s.forget(d, false)
	receipts := s.leaveGroup(consumer)
	err := callAll(ctx, s, s.departureShards(ctx, d), unregisterOp, d) // first, so that the client's own waiting receives do not take the messages
	return cmp.Or(err, s.Release(ctx, receipts...))
}

// Leave takes the client out of a group of consumers. Unlike [Session.Unregister], it keeps the client's leases.
func (s *Session) Leave(ctx context.Context, clientID, group string) error {
	d := departure{ClientID: clientID, Consumer: group}
	s.forget(d, false)
	return callAll(ctx, s, s.departureShards(ctx, d), unregisterOp, d)
}

// departureShards lists the shards that may know a client in a group. The client may have joined through another session.
func (s *Session) departureShards(ctx context.Context, d departure) []string {
	h := &clients.Heartbeat{Producers: []string{d.Producer}}
	if d.Consumer != "" && s.followsTopics() {
		h.Producers, h.Consumers = append(h.Producers, s.subscribed(ctx, memberRequest{d.Consumer, d.ClientID})...), []*clients.Consumer{{Group: d.Consumer}}
	}
	return s.presentShards(h)
}

// forget removes groups from the heartbeat and the lite subscriptions that are replayed. If a leader has revoked it, no group means all.
func (s *Session) forget(d departure, revoked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.lite.names, func(set liteSet, _ map[string]bool) bool {
		return set.clientID == d.ClientID && (set.group == d.Consumer || revoked && d.Producer == "" && d.Consumer == "")
	})
	switch {
	case s.beat == nil || s.beat.ClientID != d.ClientID:
	case revoked && d.Producer == "" && d.Consumer == "":
		s.beat = nil
	default:
		h := cloneHeartbeat(s.beat) // a replay may be reading the old one
		h.Producers = slices.DeleteFunc(h.Producers, func(group string) bool { return group == d.Producer })
		h.Consumers = slices.DeleteFunc(h.Consumers, func(c *clients.Consumer) bool { return c.Group == d.Consumer })
		s.beat = h
	}
}

// callAll runs an operation at those of some shards that have a leader. It fails if one refuses, or none answers.
func callAll[In any](ctx context.Context, s *Session, shards []string, op leader.Op[In, none], in In) error {
	_, errs := leader.Each(s.router.FilterWithLeader(shards), func(shard string) (none, error) { return call(ctx, s, op, shard, in) })
	silent := func(err error) bool { return refusal.NotExecuted(err) || refusal.OutcomeUnknown(err) }
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil && !silent(err) }); i >= 0 {
		return errs[i]
	}
	if slices.Contains(errs, nil) {
		return nil
	}
	return errs[0]
}

// Partners lists the IDs of the clients with which this one divides the queues of a group.
func (s *Session) Partners(ctx context.Context, group string) ([]string, error) {
	return call(ctx, s, partnersOp, s.membersShard(group), group)
}

// Lock locks queues of a shard for a client, or renews its locks, and returns those that it holds.
func (s *Session) Lock(ctx context.Context, shard, group, clientID string, queues []clients.QueueID) ([]clients.QueueID, error) {
	return call(ctx, s, lockOp, shard, lockRequest{group, clientID, queues})
}

// Unlock releases a client's locks on queues of a shard.
func (s *Session) Unlock(ctx context.Context, shard, group, clientID string, queues []clients.QueueID) error {
	return errorOf(call(ctx, s, unlockOp, shard, lockRequest{group, clientID, queues}))
}
