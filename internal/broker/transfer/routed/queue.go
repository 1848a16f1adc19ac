package routed

import (
	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Queue is a queue of a source in this shard. Its methods are safe for concurrent use. Two values are equal if they are the same queue.
type Queue struct {
	store *store.Store
	index *queue.Queue
}

// Bounds are the offsets of a queue at one moment.
type Bounds struct {
	Min, Stable, End message.QueueOffset // see [queue.Queue.StableEnd]
}

// Queues returns the queues that a topic has in this shard, and the position at which it was created here, or 0.
func (s *Service) Queues(topic Topic) (queues []Queue, created message.Position) {
	s.store.Shard.RLock()
	defer s.store.Shard.RUnlock()
	t, indexes := s.store.TopicOf([]byte(topic.Name)), s.store.Queues.Topic([]byte(topic.Name))
	if t == nil || indexes == nil || t.ID != topic.ID {
		return nil, 0
	}
	for _, q := range indexes.Queues[:min(len(indexes.Queues), int(max(t.ReadQueues, t.WriteQueues)))] {
		queues = append(queues, Queue{s.store, q})
	}
	return queues, indexes.Created()
}

// Bounds returns the queue's offsets.
func (q Queue) Bounds() Bounds {
	q.store.Shard.RLock()
	defer q.store.Shard.RUnlock()
	return Bounds{q.index.Min(), q.index.StableEnd(), q.index.End()}
}

// Behind counts the messages from an offset on: those that are stored, and those that retention has deleted.
func (q Queue) Behind(from message.QueueOffset) (stored, lost int64) {
	q.store.Shard.RLock()
	defer q.store.Shard.RUnlock()
	return q.store.Behind(q.index, from)
}

// Watch calls notify, which must not block, after each arrival until stop is called.
func (q Queue) Watch(notify func()) (stop func()) {
	w := &waiters.Waiter{Notify: notify}
	q.store.Shard.RLock()
	defer q.store.Shard.RUnlock()
	q.index.Waiters.Park(w)
	return w.Leave
}
