package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// QueueStats is the offset range and the latest store time of a queue.
type QueueStats struct {
	Queue      int32
	Min, Max   message.QueueOffset
	LastStored int64 // ms, 0 when empty
	Aborted    int64 // offsets between Min and Max of aborted transactions; only Bounds counts them
}

// TopicStats returns the statistics of each queue of a topic. It may read the disk.
func (a *Admin) TopicStats(_ context.Context, topic string) ([]QueueStats, error) {
	t, ok := a.f.Store.Topic(topic)
	if !ok {
		return nil, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", topic)
	}
	var out []QueueStats
	for id := range max(t.ReadQueues, t.WriteQueues) {
		w, ok := a.f.Store.Window(topic, id)
		if !ok {
			continue
		}
		s := QueueStats{Queue: id, Min: w.Low, Max: w.High}
		if w.High > w.Low {
			var err error
			if s.LastStored, err = w.StoreTime(w.High - 1); err != nil {
				return nil, err
			}
		}
		out = append(out, s)
	}
	return out, nil
}

// QueueProgress is a group's consumption progress in one queue.
type QueueProgress struct {
	Topic        string
	Queue        int32
	Max          message.QueueOffset
	Consumed     message.QueueOffset // the next to be consumed; 0 when nothing was committed
	Pulled       message.QueueOffset // everything before was given to members; Consumed at least, less the messages that wait in message groups
	Lag          int64               // as in Backlog: with unacknowledged pops, without what retention has deleted
	LastConsumed int64               // ms, when the last consumed message was stored; 0 when there is none
}

// Progress returns a group's progress in each queue of the topics. Without topics, it uses the topics that count towards the group's lag.
func (a *Admin) Progress(_ context.Context, group string, topics []string) ([]QueueProgress, error) {
	if len(topics) == 0 {
		topics = a.topicsOfGroup(group)
	}
	var out []QueueProgress
	for _, topic := range topics {
		for _, b := range a.Backlog(group, topic) {
			id := b.Queue
			w, ok := a.f.Store.Window(topic, id)
			if !ok {
				continue
			}
			p := QueueProgress{Topic: topic, Queue: id, Max: b.Max, Consumed: max(b.Offset, 0), Lag: b.Messages}
			p.Pulled = min(max(p.Consumed, b.Delivered, a.f.Pulling.Pulled(group, topic, id)), max(p.Max, p.Consumed))
			if b.Resume < b.Offset {
				p.Pulled -= message.QueueOffset(a.WaitingBetween(group, topic, id, b.Resume, b.Offset))
			}
			if last := p.Consumed - 1; last >= w.Low && last < w.High {
				var err error
				if p.LastConsumed, err = w.StoreTime(last); err != nil {
					return nil, err
				}
			}
			out = append(out, p)
		}
	}
	return out, nil
}

func (a *Admin) topicsOfGroup(group string) []string {
	return a.lagTopics().InShard(group, a.f.Clients.Members(group))
}

// GroupsOf lists the groups that have offsets in a topic or whose members subscribe it, and the group for which it waits.
func (a *Admin) GroupsOf(topic string) []string {
	a.f.Store.Shard.RLock()
	groups := slices.DeleteFunc(a.f.Store.Offsets.GroupsOf(topic), store.IsMember)
	if a.f.Store.AwaitsOwnGroup(topic) {
		groups = append(groups, topic)
	}
	a.f.Store.Shard.RUnlock()
	for _, g := range a.f.Clients.ConsumerGroups() {
		if slices.ContainsFunc(a.f.Clients.Members(g), func(m clients.Member) bool { return m.Consumer.Of([]byte(topic)) != nil }) {
			groups = append(groups, g)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// GroupProgress is a group's consumption progress in one topic.
type GroupProgress struct {
	Group, Topic string
	Queues       []QueueProgress
	Rate         float64 // messages a second that it got in the last minute
}

// AllProgress returns the progress of all groups in the topics that count towards their lag, or only in ordered topics if ordered is set.
func (a *Admin) AllProgress(ctx context.Context, ordered bool) (out []GroupProgress, err error) {
	groups, _, _ := a.f.Registry.Groups()
	for _, g := range groups {
		for _, topic := range a.topicsOfGroup(g.Name) {
			if t, ok := a.f.Store.Topic(topic); !ok || ordered && !t.Order {
				continue
			}
			queues, err := a.Progress(ctx, g.Name, []string{topic})
			if err != nil {
				return nil, err
			}
			if len(queues) > 0 {
				out = append(out, GroupProgress{g.Name, topic, queues, a.f.Meters.GetRate(g.Name, []string{topic})})
			}
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// GroupLag is how far a group is behind in a topic.
type GroupLag struct {
	Group, Topic string
	Messages     int64 // stored, and not consumed yet
	Members      int   // of the group, connected
	Lost         int64 // messages that retention deleted before the group consumed them
}

// Lags returns the lag of the group-topic pairs with the most unconsumed messages, at most limit pairs, sorted by name. Only pairs with
// offsets count. left is the number of omitted pairs.
func (a *Admin) Lags(limit int) (list []GroupLag, left int) {
	for _, p := range a.f.Store.Pairs("") { // the lock is taken for each, so that folding goes on
		l := GroupLag{Group: p.Group, Topic: p.Topic}
		var ok bool
		if l.Messages, l.Lost, ok = a.f.Store.Lag(l.Group, l.Topic); ok {
			list = append(list, l)
		}
	}
	if limit = max(limit, 0); len(list) > limit {
		left = len(list) - limit
		slices.SortStableFunc(list, func(x, y GroupLag) int { return cmp.Compare(y.Messages, x.Messages) })
		list = list[:limit]
		slices.SortFunc(list, func(x, y GroupLag) int {
			return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Topic, y.Topic))
		})
	}
	for i := range list {
		list[i].Members = a.f.Clients.Size(list[i].Group)
	}
	return list, left
}
