package retention

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// EventOvertaken is the "event" attribute of the log line which says that retention has deleted messages that a group had not consumed.
const EventOvertaken = "group-overtaken"

// overtakenLines limits the EventOvertaken lines that one round of retention logs.
const overtakenLines = 10

// lost counts the messages that retention has deleted before groups consumed them, for groups that have not moved on since. It covers one
// topic, or all if topic is "".
func (s *Service) lost(topic string) map[store.Pair]int64 {
	out := map[store.Pair]int64{}
	for _, p := range s.store.Pairs(topic) {
		if _, n, _ := s.store.Lag(p.Group, p.Topic); n > 0 && !s.holding.Broadcasts(p.Group) {
			out[p] = n
		}
	}
	return out
}

// countLost stores the losses of groups before they pass their gaps. If that fails, the leader's next sweep does it.
func (s *Service) countLost(ctx context.Context, topic string) {
	if s.store.Shard.Leads() {
		_ = s.holding.CountLost(ctx, topic)
	}
}

// warnLost tells the operator of groups that have lost more than before. REQUIRES: trimming.
func (s *Service) warnLost(before map[store.Pair]int64, topic string) {
	now := s.lost(topic)
	var more []store.Pair
	for p, n := range now {
		if n > before[p] {
			more = append(more, p)
			s.meters.Stats.Overtaken.Add(n - before[p])
			s.meters.Jumped(p.Group, p.Topic, n, metrics.JumpDeleted)
		}
	}
	slices.SortFunc(more, func(x, y store.Pair) int {
		return cmp.Or(cmp.Compare(now[y]-before[y], now[x]-before[x]), strings.Compare(x.Group, y.Group), strings.Compare(x.Topic, y.Topic))
	})
	for i, p := range more {
		if i == overtakenLines {
			s.store.Log.Warn("retention gave up messages that further groups had not consumed", "event", EventOvertaken, "groups", len(more)-i)
			break
		}
		s.store.Log.Warn("retention gave up messages that a group had not consumed", "event", EventOvertaken, "group", p.Group, "topic", p.Topic, "messages", now[p]-before[p])
	}
}
