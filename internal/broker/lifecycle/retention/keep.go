package retention

import (
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A topic that keeps its unconsumed messages becomes retained only when the log is about to drop one of them. So a topic that is short-lived or
// promptly consumed costs no entry and no copy. It then stays retained, because an entry that drops the log may still be on its way when
// the topic looks finished. The leader trims its finished messages as the log's start passes them.

// keeps reports whether retention spares the unfinished messages of a topic. The retries and dead letters of a group inherit that from
// the group's topics, unless they have a retention of their own. REQUIRES: the state lock, shared.
func (s *Service) keeps(name string) bool {
	st := s.store
	t := st.Topics.Get([]byte(name))
	if t == nil || t.Compacted() {
		return false
	}
	if name[0] != '%' || t.Attributes[AttributeUnconsumed]+t.Attributes[AttributeRetentionTime] != "" || entry.LimitsSize(t.Attributes) {
		return t.KeepsUnconsumed()
	}
	group, ok := message.GroupOfRetryTopic(name)
	if !ok {
		group, ok = strings.CutPrefix(name, message.DLQPrefix)
	}
	keeping := func(source string) bool { return source[0] != '%' && s.keeps(source) }
	if group, source, popped := strings.Cut(group, "+"); popped {
		return ok && st.Offsets.Named(group, source) != nil && keeping(source)
	}
	return ok && slices.ContainsFunc(st.Offsets.TopicsOf(group), keeping)
}

// KeepsAll reports whether retention deletes nothing of a topic, because it keeps unconsumed messages and has no group, or waits for its own.
func (s *Service) KeepsAll(topic string) bool {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	return s.keeps(topic) && !s.hasStartedGroups(topic)
}

// hasStartedGroups reports whether a topic has groups, and all of them have offsets there. REQUIRES: the state lock, shared.
func (s *Service) hasStartedGroups(topic string) bool {
	return s.store.Offsets.HasGroups(topic) && !s.store.AwaitsOwnGroup(topic)
}

// progress says how far all groups have come in a queue.
type progress struct {
	id int32
	// The queue has the messages from low up to end. Some group has not finished the one at unfinished, unless that is the end.
	low, unfinished, end message.QueueOffset
}

// progressOf has the queues of a topic that are not empty. Without a group nothing is finished, except for dead letters that were sent again
// or dismissed.
func (s *Service) progressOf(t *queue.Topic) (list []progress) {
	s.store.Shard.RLock()
	consumed := s.hasStartedGroups(t.Name)
	for _, q := range t.Queues {
		p := progress{id: q.ID(), low: q.Indexed(), end: q.End()}
		if p.low >= p.end || t.Gone() {
			continue
		}
		p.unfinished = p.low
		if consumed {
			p.unfinished = max(p.low, s.firstUnfinished(q))
		}
		list = append(list, p)
	}
	s.store.Shard.RUnlock()
	if group, dead := strings.CutPrefix(t.Name, message.DLQPrefix); dead && !consumed && len(list) > 0 && s.FirstNewLetters != nil {
		first := s.FirstNewLetters(group)
		for i := range list {
			if p := &list[i]; int(p.id) < len(first) {
				p.unfinished = min(max(p.low, first[p.id]), p.end)
			}
		}
	}
	return list
}

// firstUnfinished is negative if a group of the topic has no offset in the queue. REQUIRES: the state lock, shared.
func (s *Service) firstUnfinished(q *queue.Queue) message.QueueOffset {
	first, topic := q.End(), q.Topic().Name
	for group, offsets := range s.store.Offsets.TablesOf(topic) {
		first = min(first, offsets.At(q.ID()))
		if s.FirstPopped != nil {
			first = min(first, s.FirstPopped(group, topic, q.ID()))
		}
	}
	return first
}

// unfinishedIn returns the first unfinished offset of a queue; 0 if the list lacks the queue.
func unfinishedIn(list []progress, id int32) message.QueueOffset {
	if i, ok := slices.BinarySearchFunc(list, id, func(p progress, id int32) int { return int(p.id - id) }); ok {
		return list[i].unfinished
	}
	return 0
}

// FirstUnfinished returns the offset of a queue before which all groups of its topic have finished all messages.
func (s *Service) FirstUnfinished(w *store.Window) message.QueueOffset {
	return max(unfinishedIn(s.progressOf(w.Queue.Topic()), w.Queue.ID()), w.Low)
}

// hasUnfinishedBefore reports whether a topic may have an unfinished message before a position.
func (s *Service) hasUnfinishedBefore(t *queue.Topic, before message.Position) bool {
	if s.store.Shard.Applied() < before { // the index does not have all of these messages yet
		return true
	}
	return slices.ContainsFunc(s.progressOf(t), func(p progress) bool {
		if p.unfinished == p.end {
			return false
		}
		w, ok := s.store.Window(t.Name, p.id)
		if !ok {
			return false
		}
		found, err := s.store.RawEntries(w.Queue, p.unfinished, make([]queue.Entry, 1))
		return err != nil || len(found) == 0 || found[0].Position < before
	})
}

// spareUnfinished lowers the offsets of a trim if its topic keeps unconsumed messages.
func (s *Service) spareUnfinished(t trim) trim {
	s.store.Shard.RLock()
	keeps := s.keeps(t.topic.Name)
	s.store.Shard.RUnlock()
	if !keeps {
		return t
	}
	list, spared := s.progressOf(t.topic), trim{topic: t.topic}
	for _, item := range t.items {
		item.Offset = min(item.Offset, unfinishedIn(list, item.Queue))
		if w, ok := s.store.Window(t.topic.Name, item.Queue); ok && item.Offset > w.Logged() {
			spared.items = append(spared.items, item)
		}
	}
	return spared
}

// trimFinished deletes the finished messages before a position from the topics that are retained only for their unfinished ones. It
// precedes the entry that drops the log, so that no replica copies them.
func (s *Service) trimFinished(ctx context.Context, before message.Position) error {
	var trims []trim
	for _, t := range s.limitedTopics(nil) {
		if !t.keeps || s.store.Config().Outlasts(t.time) {
			continue
		}
		found := trim{topic: s.measure(t.name).topic}
		if found.topic == nil || !found.topic.Retained() {
			continue
		}
		for _, p := range s.progressOf(found.topic) {
			w, ok := s.store.Window(t.name, p.id)
			if !ok || p.unfinished == p.low {
				continue
			}
			logged, err := w.Since(before)
			if err != nil {
				return err
			}
			if logged > p.low {
				found.items = append(found.items, entry.QueueAt{Queue: p.id, Offset: logged})
			}
		}
		trims = append(trims, found)
	}
	for some := range slices.Chunk(trims, commandsPerEntry) {
		if err := s.storeTrims(ctx, "finished, and older than the log", some...); err != nil {
			return err
		}
	}
	return nil
}
