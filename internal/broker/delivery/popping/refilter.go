package popping

import (
	"context"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A message that waits in its message group has the ID of the filter that selected it. A pop with another filter leaves the message to a connected
// member with that filter. If there is none, the subscription has changed, and the message is filtered again.

// filterID is 0 for a filter that selects everything.
func filterID(f *filter.Filter, expression []byte) uint32 {
	if f.All() {
		return 0
	}
	return max(crc32.ChecksumIEEE(expression), 1)
}

func subscriptionID(s *clients.Subscription) uint32 { return filterID(&s.Filter, []byte(s.Expression)) }

func (q *attempt) filterID() uint32 { return filterID(&q.filter, q.Expression) }

// selects reports whether the request is known to want the messages that a filter has selected.
func (q *attempt) selects(id uint32) bool { return q.filter.All() || id == q.filterID() }

func (p *Pass) rivalSelects(q *attempt, id uint32) bool {
	return slices.ContainsFunc(p.rivalSubscriptions(q), func(s *clients.Subscription) bool { return subscriptionID(s) == id })
}

// refilter returns the work of filtering some messages of ready lists again, which needs no views; nil: no list begins with such a message.
func (p *Pass) refilter(q *attempt, in *fifoQueue) func(context.Context) error {
	if q.Only != Take { // a peek changes nothing
		return nil
	}
	var stale []entry.Queued
	for i := range in.lists.ReadyLen() {
		for m := in.lists.Ready(i); m != nil && len(stale) < maxReadAhead && !q.selects(m.Filter) && !p.rivalSelects(q, m.Filter); m = m.Next() {
			stale = append(stale, m.Queued)
		}
	}
	if len(stale) == 0 {
		return nil
	}
	own := clients.Subscription{Expression: string(q.Expression), Filter: q.filter}
	subscriptions := append([]*clients.Subscription{&own}, p.rivalSubscriptions(q)...)
	template := entry.FilterQueued{Group: q.group.Name, Topic: in.topic.Config.Name, Queue: in.id}
	return func(ctx context.Context) error {
		chosen := map[int][]message.QueueOffset{} // by the first subscription that wants them; -1: none does
		for _, m := range stale {
			rec, err := p.store.Record(queue.Entry{Offset: m.Offset, Position: m.Place.Position, Size: m.Place.Size})
			if err != nil && !store.IsGone(err) {
				return err
			}
			i := slices.IndexFunc(subscriptions, func(s *clients.Subscription) bool {
				return err != nil || s.Filter.MatchProperties(rec.Properties) // a damaged message is reported when its lease ends
			})
			chosen[i] = append(chosen[i], m.Offset)
		}
		var commands []entry.Command
		for _, i := range slices.Sorted(maps.Keys(chosen)) {
			c := template
			if c.Offsets, c.Drop = slices.Sorted(slices.Values(chosen[i])), i < 0; !c.Drop {
				c.Filter = subscriptionID(subscriptions[i])
			}
			commands = append(commands, &c)
		}
		return p.storeCold(ctx, commands...)
	}
}
