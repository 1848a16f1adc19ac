package manage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/collector"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// GroupSummary is a consumer group in a list.
type GroupSummary struct {
	Name        string `json:"name"`
	Members     int    `json:"members" doc:"That are connected."`
	Lag         int64  `json:"lag" doc:"Messages that it has not consumed, with those in flight."`
	LagMillis   int64  `json:"lag_ms" doc:"The age of the oldest of them."`
	Lost        int64  `json:"lost,omitempty" doc:"Messages that were deleted or lost before it had them, ever. They are no part of the lag."`
	DeadLetters int64  `json:"dead_letters" doc:"That are neither sent again nor dismissed."`
	Held        bool   `json:"held,omitempty" cbor:"-" doc:"An operator keeps all messages from it."`
	System      bool   `json:"system,omitempty"`
}

// add merges another shard's summary. Members are connected to all shards.
func (g *GroupSummary) add(p GroupSummary) {
	g.Members, g.LagMillis = max(g.Members, p.Members), max(g.LagMillis, p.LagMillis)
	g.Lag, g.Lost, g.DeadLetters = g.Lag+p.Lag, g.Lost+p.Lost, g.DeadLetters+p.DeadLetters
}

// Progress is a group's progress in one queue.
type Progress struct {
	Topic         string `json:"topic"`
	Shard         string `json:"shard"`
	Queue         int32  `json:"queue"`
	Partition     *int32 `json:"partition,omitempty" doc:"The number by which Kafka's clients know the queue."`
	Offset        int64  `json:"offset" doc:"That is committed; -1 if none is."`
	Oldest        int64  `json:"oldest" doc:"The first offset that is not consumed; -1 if all are."`
	Min           int64  `json:"min"`
	Max           int64  `json:"max"`
	Lag           int64  `json:"lag"`
	LagMillis     int64  `json:"lag_ms"`
	Lost          int64  `json:"lost,omitempty" doc:"Messages that were deleted or lost before the group had them, ever. They are no part of the lag."`
	InFlight      int64  `json:"in_flight" doc:"Messages that members have. Unknown, and so 0, for Kafka's consumers."`
	Client        string `json:"client,omitempty" doc:"The member that pulls the queue, or to which the partition is assigned."`
	HeldBy        string `json:"held_by,omitempty" doc:"The transactional ID of the open Kafka transaction that the group has reached."`
	StalledMillis int64  `json:"stalled_ms,omitempty" doc:"For how long the same delivered message has been the oldest that is not acknowledged."`
}

func (p Progress) key() string { return fmt.Sprintf("%s %s %05d", p.Topic, p.Shard, p.Queue) }

// progress returns the progress of a group, or of a broadcast member, in the given topics.
func (s Shard) progress(name string, topics ...string) (list []Progress) {
	a := s.admin()
	for _, topic := range topics {
		if _, ok := s.hosted(topic); !ok {
			continue
		}
		for _, b := range a.Backlog(name, topic) {
			p := Progress{
				Topic: topic, Shard: s.Name, Queue: b.Queue, Offset: int64(b.Offset), Oldest: int64(b.Oldest), Min: int64(b.Min), Max: int64(b.Max),
				Lag: b.Messages, Lost: b.Lost, InFlight: b.Given, Client: b.Client, HeldBy: b.HeldBy,
			}
			if p.Lag > 0 {
				p.LagMillis = max(a.Now()-cmp.Or(a.StoredAt(topic, b.Queue, b.Oldest), math.MaxInt64), 0)
			}
			queue := p.Queue
			if p.InFlight > 0 {
				if p.Oldest < p.Offset {
					queue = collector.PoppedMessages
				}
				p.StalledMillis = min(s.Sampler.Stalled(name, topic, queue, p.Oldest).Milliseconds(), p.LagMillis)
			}
			list = append(list, p)
		}
	}
	return list
}

// consumer is a group with its topics.
type consumer struct {
	Name   string
	Topics []string
}

var consumesOp = DefineRead("consumes", func(_ context.Context, s Shard, groups []string) ([][]string, error) {
	list := make([][]string, len(groups))
	for i, name := range groups {
		list[i] = s.admin().Consumes(name)
	}
	return list, nil
})

// consumers finds the topics of groups. A group lags also in shards in which it has no offset yet.
func (m *Service) consumers(ctx context.Context, c *broker.Caller, groups ...string) ([]consumer, error) {
	parts, _, err := consumesOp.All(ctx, m, c, groups)
	list := make([]consumer, len(groups))
	for i, name := range groups {
		var topics []string
		for _, p := range parts {
			topics = append(topics, p[i]...)
		}
		list[i] = consumer{name, Distinct(topics)}
	}
	return list, err
}

func (m *Service) emptySummary(name string) GroupSummary {
	return GroupSummary{Name: name, System: systemGroup(name), Held: m.IsHeld(name)}
}

// IsHeld reports whether an operator keeps all messages from a group.
func (m *Service) IsHeld(group string) bool {
	g, exists := m.catalog.Group(group)
	return exists && breaker.Held(&g)
}

func (s Shard) summary(group string, queues []Progress) GroupSummary {
	g := GroupSummary{Members: s.Clients.Size(group), DeadLetters: stored(s.admin().Bounds(message.DLQTopic(group)))}
	if g.DeadLetters > 0 {
		if set, err := s.admin().Letters().Read(group); err == nil {
			g.DeadLetters = set.Counts().New
		}
	}
	for _, q := range queues {
		g.add(GroupSummary{Lag: q.Lag, LagMillis: q.LagMillis, Lost: q.Lost})
	}
	return g
}

var lagsOp = DefineRead("lags", func(ctx context.Context, s Shard, groups []consumer) ([]GroupSummary, error) {
	list := make([]GroupSummary, len(groups))
	for i := 0; i < len(groups) && ctx.Err() == nil; i++ {
		list[i] = s.summary(groups[i].Name, s.progress(groups[i].Name, groups[i].Topics...))
	}
	return list, context.Cause(ctx)
})

// Groups lists consumer groups by name.
func (m *Service) Groups(ctx context.Context, c *broker.Caller, q NameQuery) (page Page[GroupSummary], err error) {
	if err := m.Admit(c, admission.View, admission.Group.Any()); err != nil {
		return page, err
	}
	names := q.Select(m.catalog.Admin(c).GroupNames(), systemGroup)
	groups, err := m.consumers(ctx, c, names.Items...)
	if err != nil {
		return page, err
	}
	page = ConvertPage(names, func(name string) GroupSummary { return m.emptySummary(name) })
	var parts [][]GroupSummary
	parts, page.Missing, err = lagsOp.All(ctx, m, c, groups)
	for _, list := range parts {
		for i, p := range list {
			page.Items[i].add(p)
		}
	}
	return page, err
}

// Group is a consumer group in all shards.
type Group struct {
	GroupSummary
	ID            string      `json:"id,omitempty" doc:"Changes when the group is deleted and made again. Absent for the system's, and for those that an older release has made."`
	Config        GroupConfig `json:"config"`
	Rate          float64     `json:"rate" doc:"Messages a second that it got in the last minute; of a Kafka group, that it has committed."`
	Kafka         bool        `json:"kafka,omitempty" doc:"Its consumers use Kafka's protocol."`
	Rebalancing   bool        `json:"rebalancing,omitempty" doc:"The members of a Kafka group are dividing the partitions anew."`
	Caveats       Caveats     `json:"caveats,omitzero"`
	Topics        []string    `json:"topics"`
	Queues        []Progress  `json:"queues" doc:"Of more than 1,000, the 500 with the most lag, and 500 with the oldest messages, those in flight first."`
	QueuesOmitted int         `json:"queues_omitted,omitempty"`
	Clients       []Client    `json:"clients" doc:"The first 1,000 members."`
	Broadcasters  []string    `json:"broadcasters,omitempty" doc:"The members whose progress the server keeps."`
	Missing       []string    `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// shorten bounds the lists.
func (g *Group) shorten() {
	if len(g.Queues) > maxQueues {
		slices.SortStableFunc(g.Queues, func(a, b Progress) int { return cmp.Compare(b.Lag, a.Lag) })
		// A message that hangs in a quiet queue makes little lag.
		slices.SortStableFunc(g.Queues[maxQueues/2:], func(a, b Progress) int {
			return cmp.Or(cmp.Compare(min(b.InFlight, 1), min(a.InFlight, 1)), cmp.Compare(b.LagMillis, a.LagMillis))
		})
	}
	g.Queues, g.Clients = cut(g.Queues, &g.QueuesOmitted), pageOfClients(g.Clients, Paging{Limit: MaxLimit}).Items
}

var groupOp = DefineRead("group", func(_ context.Context, s Shard, in consumer) (Group, error) {
	g := Group{
		Rate: s.Meters.GetRate(in.Name, in.Topics), Queues: s.progress(in.Name, in.Topics...), Clients: s.members(in.Name),
		Broadcasters: s.admin().Broadcasters(in.Name), Kafka: s.Clients.UsesKafka(in.Name), Caveats: s.caveats(in.Name),
	}
	g.GroupSummary = s.summary(in.Name, g.Queues)
	g.shorten()
	return g, nil
})

// Group shows a consumer group.
func (m *Service) Group(ctx context.Context, c *broker.Caller, name string) (Group, error) {
	if err := m.Admit(c, admission.View, admission.Group.Named(name)); err != nil {
		return Group{}, err
	}
	found, ok := m.catalog.Group(name)
	if !ok {
		return Group{}, NoGroup(name)
	}
	groups, err := m.consumers(ctx, c, name)
	if err != nil {
		return Group{}, err
	}
	parts, missing, err := groupOp.All(ctx, m, c, groups[0])
	g := Group{
		GroupSummary: m.emptySummary(name), ID: entry.IDText(found.ID), Config: groupConfig(&found),
		Topics: groups[0].Topics, Missing: missing,
	}
	for _, p := range parts {
		g.add(p.GroupSummary)
		g.Caveats.add(p.Caveats)
		g.Rate, g.QueuesOmitted, g.Kafka = g.Rate+p.Rate, g.QueuesOmitted+p.QueuesOmitted, g.Kafka || p.Kafka
		g.Queues, g.Clients = append(g.Queues, p.Queues...), append(g.Clients, p.Clients...)
		g.Broadcasters = Distinct(append(g.Broadcasters, p.Broadcasters...))
	}
	slices.SortStableFunc(g.Queues, func(a, b Progress) int { return cmp.Compare(a.Topic, b.Topic) })
	g.shorten()
	assigned := m.assignment(name)
	m.addPartitions(g.Queues, assigned)
	g.Rebalancing, g.Config.Warnings = assigned.Rebalancing, g.Caveats.Of(&g.Config)
	return g, err
}
