package retention

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/clock"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A message is protected while it is awaited, or within its topic's own retention. A topic becomes retained only when the log is about to
// drop such a message, so one that is short-lived or promptly consumed costs no entry and no copy. The leader trims its other messages as the
// log's start passes them.

// protectedFrom returns the first protected offset of a queue.
func protectedFrom(t *holding.Topic, w *store.Window, ages *clock.Moment) (message.QueueOffset, error) {
	from := max(t.AwaitedFrom(w.Queue.ID()), w.Logged())
	if t.Promise == 0 || from == w.Logged() {
		return from, nil
	}
	young, err := w.Young(ages, t.Promise)
	return min(from, young), err
}

// FirstUnfinished returns the offset of a queue before which nobody awaits a message.
func (s *Service) FirstUnfinished(w *store.Window) message.QueueOffset {
	return max(s.holding.Look(w.Queue.Topic()).AwaitedFrom(w.Queue.ID()), w.Low)
}

// Bytes estimates the size of the messages of a queue. It may wait for the disk.
func (s *Service) Bytes(w *store.Window) int64 { return s.holding.Bytes(w.Queue, w.Low, w.High) }

// hasProtectedBefore reports whether a topic may have a protected message before a position.
func (s *Service) hasProtectedBefore(index *queue.Topic, before message.Position) bool {
	if s.store.Shard.Applied() < before { // the index does not have all of these messages yet
		return true
	}
	t, ages := s.holding.Look(index), s.store.Ages.Look()
	return slices.ContainsFunc(t.Queues, func(q holding.Queue) bool {
		if q.Low == q.End || q.Awaited == q.End && t.Promise == 0 {
			return false
		}
		w, ok := s.store.Window(index.Name, q.Index.ID())
		if !ok {
			return false
		}
		from, err := protectedFrom(t, &w, &ages)
		if err != nil || from >= q.End {
			return err != nil
		}
		first, err := s.positionOf(&w, from)
		return err != nil || first < before
	})
}

// spareAwaited lowers the offsets of a trim as far as the policy of its topic asks.
func (s *Service) spareAwaited(t trim) trim {
	policy := s.policyOf(t.topic.Name)
	if !policy.Keeps && (t.own || !policy.Spares) {
		return t
	}
	held, spared := s.holding.Look(t.topic), trim{topic: t.topic}
	for _, item := range t.items {
		item.Offset = min(item.Offset, held.AwaitedFrom(item.Queue))
		if w, ok := s.store.Window(t.topic.Name, item.Queue); ok && item.Offset > w.Logged() {
			spared.items = append(spared.items, item)
		}
	}
	return spared
}

func (s *Service) policyOf(topic string) holding.Policy {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return s.holding.PolicyOf(topic)
}

// trimUnprotected deletes the messages before a position from those of some topics that are retained only for their protected ones. It
// precedes the entry that drops the log, so that no replica copies them.
func (s *Service) trimUnprotected(ctx context.Context, topics []*limitedTopic, before message.Position) error {
	var trims []trim
	for _, t := range topics {
		if !t.policy.Protects() || s.store.Config().Outlasts(t.time) {
			continue
		}
		if index := s.measure(t.name).topic; index != nil && index.Retained() {
			found, err := s.unprotectedBefore(s.holding.Look(index), before)
			if err != nil {
				return err
			}
			trims = append(trims, found)
		}
	}
	for some := range slices.Chunk(trims, commandsPerEntry) {
		if err := s.storeTrims(ctx, "not awaited, and older than the log", some...); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) unprotectedBefore(t *holding.Topic, before message.Position) (trim, error) {
	found, ages := trim{topic: t.Index}, s.store.Ages.Look()
	for _, q := range t.Queues {
		w, ok := s.store.Window(t.Index.Name, q.Index.ID())
		if !ok || q.Awaited <= w.Logged() {
			continue
		}
		if first, err := s.positionOf(&w, w.Logged()); err != nil {
			return found, err
		} else if first >= before {
			continue
		}
		to, err := protectedFrom(t, &w, &ages)
		if err != nil {
			return found, err
		}
		logged, err := w.Since(before)
		if err != nil {
			return found, err
		}
		if to = min(to, logged); to > w.Logged() {
			found.items = append(found.items, entry.QueueAt{Queue: q.Index.ID(), Offset: to})
		}
	}
	return found, nil
}
