package manage

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/message"
)

// Broadcaster is the progress of a broadcast member in a topic.
type Broadcaster struct {
	Member       string `json:"member" doc:"The client ID."`
	Topic        string `json:"topic"`
	Connected    bool   `json:"connected" doc:"Only connected members count for the group's lag and alarms."`
	Lag          int64  `json:"lag" doc:"Messages that the member has not consumed, with those in flight."`
	LagMillis    int64  `json:"lag_ms" doc:"The age of the oldest of them."`
	InFlight     int64  `json:"in_flight" doc:"Always 0 for a member that does not commit."`
	ResetPending bool   `json:"reset_pending" doc:"The member has not followed a reset yet."`
}

// key sorts by member, then by topic. Cursors travel in addresses, and no topic has a space.
func (b Broadcaster) key() string { return b.Member + " " + b.Topic }

func (b *Broadcaster) add(p Broadcaster) {
	b.Connected, b.ResetPending = b.Connected || p.Connected, b.ResetPending || p.ResetPending
	b.Lag, b.InFlight, b.LagMillis = b.Lag+p.Lag, b.InFlight+p.InFlight, max(b.LagMillis, p.LagMillis)
}

var broadcastersOp = DefineRead("broadcasters", func(ctx context.Context, s Shard, of offsetsOf) (list []Broadcaster, _ error) {
	type position struct {
		queue  int32
		offset message.QueueOffset
	}
	a, topics := s.admin(), []string{of.Topic}
	if of.Topic == "" {
		topics = a.BroadcastTopics(of.Group)
	}
	for _, topic := range topics {
		if _, ok := s.hosted(topic); !ok {
			continue
		}
		ages := map[position]int64{} // members often stand at the same message
		for _, m := range a.MemberBacklogs(of.Group, topic) {
			b := Broadcaster{Member: m.ID, Topic: topic, Connected: m.Connected, ResetPending: m.ResetPending}
			for _, q := range m.Queues {
				at := position{q.Queue, q.Oldest}
				if _, known := ages[at]; !known && q.Messages > 0 && ctx.Err() == nil {
					ages[at] = max(a.Now()-cmp.Or(a.StoredAt(topic, q.Queue, q.Oldest), math.MaxInt64), 0)
				}
				b.add(Broadcaster{Lag: q.Messages, InFlight: q.Given, LagMillis: ages[at]})
			}
			list = append(list, b)
		}
	}
	return list, context.Cause(ctx)
})

// Broadcasters lists, by client ID and topic, the broadcast members of a group that are connected or whose progress is stored. topic may be empty.
func (m *Service) Broadcasters(ctx context.Context, c *broker.Caller, group, topic string) (list []Broadcaster, missing []string, err error) {
	if err := m.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return nil, nil, err
	}
	if _, ok := m.catalog.Group(group); !ok {
		return nil, nil, NoGroup(group)
	}
	if _, ok := m.catalog.Topic(topic); !ok && topic != "" {
		return nil, nil, NoTopic(topic)
	}
	parts, missing, err := broadcastersOp.All(ctx, m, c, offsetsOf{Group: group, Topic: topic})
	sums := map[string]Broadcaster{}
	for _, p := range slices.Concat(parts...) {
		p.add(sums[p.key()])
		sums[p.key()] = p
	}
	for _, key := range slices.Sorted(maps.Keys(sums)) {
		list = append(list, sums[key])
	}
	return list, missing, err
}

// BroadcasterQuery selects a page of [Service.Broadcasters].
type BroadcasterQuery struct {
	Paging
	Topic string `query:"topic" maxLength:"255"`
}

// PageOfBroadcasters is a page of [Service.Broadcasters].
func (m *Service) PageOfBroadcasters(ctx context.Context, c *broker.Caller, group string, q BroadcasterQuery) (Page[Broadcaster], error) {
	list, missing, err := m.Broadcasters(ctx, c, group, q.Topic)
	page := PageOf(list, q.Paging, Broadcaster.key)
	page.Missing = missing
	return page, err
}
