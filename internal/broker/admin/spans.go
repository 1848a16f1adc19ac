package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// QueueSpan is the range of store times in a queue, and a group's progress within that range. Times are in ms.
type QueueSpan struct {
	Queue    int32
	Oldest   int64 // -1 when there is none
	Newest   int64 // likewise
	Consumed int64 // of the last message that the group has consumed; that of the oldest, if it has consumed nothing
	Delay    int64 // how long the next message has waited; 0 if there is none
}

// TimeSpans returns a group's progress in each queue of a topic, as store times. It may read the disk.
func (a *Admin) TimeSpans(_ context.Context, group, topic string) ([]QueueSpan, error) {
	t, ok := a.f.Store.Topic(topic)
	if !ok {
		return nil, refusal.Missing(refusal.TopicNotFound, "topic[%s] not exist", topic)
	}
	var out []QueueSpan
	for id := range t.WriteQueues {
		w, ok := a.f.Store.Window(topic, id)
		if !ok {
			continue
		}
		s := QueueSpan{Queue: id, Oldest: -1, Newest: -1, Consumed: -1}
		if w.High > w.Low {
			if err := a.span(&w, &s, a.offsetOf(group, topic, id)); err != nil {
				return nil, err
			}
		}
		out = append(out, s)
	}
	return out, nil
}

// span fills in the times of a queue that has messages.
func (a *Admin) span(w *store.Window, s *QueueSpan, at message.QueueOffset) (err error) {
	if s.Oldest, err = w.StoreTime(w.Low); err != nil {
		return err
	}
	if s.Newest, err = w.StoreTime(w.High - 1); err != nil {
		return err
	}
	s.Consumed = s.Oldest
	if last := min(at, w.High) - 1; last >= w.Low {
		if s.Consumed, err = w.StoreTime(last); err != nil {
			return err
		}
	}
	if next := max(at, w.Low); next < w.High {
		t, err := w.StoreTime(next)
		if err != nil {
			return err
		}
		s.Delay = max(a.f.Store.Now()-t, 0)
	}
	return nil
}

// offsetOf is the offset of a group in a queue; 0 when it has none.
func (a *Admin) offsetOf(group, topic string, queueID int32) message.QueueOffset {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	if at := a.f.Store.Offsets.Of([]byte(group), []byte(topic)).At(queueID); at != offset.None {
		return at
	}
	return 0
}

// Peeked is the result of [Admin.Peek]: a part of a queue's index.
type Peeked struct {
	Min, Max message.QueueOffset
	Entries  []PeekedEntry
	// Subscription is the group's subscription to the topic. It is nil without a group, or if no member subscribes to the topic.
	Subscription *clients.Subscription
}

// PeekedEntry is an entry of a queue's index.
type PeekedEntry struct {
	queue.Entry
	Matches bool // the filter of the subscription, by the tag's hash; true without one
}

// maxPeek bounds the entries of an answer.
const maxPeek = 1000

// Peek reads the index of a queue from an offset on. group may be empty.
func (a *Admin) Peek(_ context.Context, topic string, queueID int32, from int64, count int32, group string) (Peeked, error) {
	w, ok := a.f.Store.Window(topic, queueID)
	if !ok {
		return Peeked{}, refusal.New(refusal.Internal, "%d@%s is not exist!", queueID, topic)
	}
	p := Peeked{Min: w.Low, Max: w.High}
	if group != "" {
		p.Subscription = a.f.Clients.SubscriptionOf(group, topic)
	}
	at := max(message.QueueOffset(max(from, 0)), w.Low)
	n := min(int64(max(count, 0)), maxPeek, int64(max(w.High-at, 0)))
	entries, err := a.f.Store.Entries(w.Queue, at, make([]queue.Entry, n))
	if err != nil {
		return p, err
	}
	for _, e := range entries {
		p.Entries = append(p.Entries, PeekedEntry{Entry: e, Matches: p.Subscription == nil || p.Subscription.Filter.MatchTag(e.Tag)})
	}
	return p, nil
}

// EarliestTime is when a queue's oldest message was stored, in ms; -1 without one.
func (a *Admin) EarliestTime(_ context.Context, topic string, queueID int32) (int64, error) {
	w, ok := a.f.Store.Window(topic, queueID)
	if !ok || w.Low >= w.High {
		return -1, nil
	}
	return w.StoreTime(w.Low)
}
