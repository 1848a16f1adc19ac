package collector

import (
	"sync/atomic"
	"time"
)

// PoppedMessages stands for the leases of all queues of a topic, in place of a queue's ID.
const PoppedMessages int32 = -1

type stallKey struct {
	group, topic string
	queue        int32
}

// stall records since when a message has been the oldest delivered but unacknowledged message.
type stall struct {
	message     int64 // its offset, or its position if it was popped
	since, seen time.Time
}

// stalls has an entry for each queue with messages in flight. Only the census writes.
type stalls struct {
	next      map[stallKey]stall
	published atomic.Pointer[map[stallKey]stall]
}

func (s *stalls) last(key stallKey) (stall, bool) {
	if all := s.published.Load(); all != nil {
		found, ok := (*all)[key]
		return found, ok
	}
	return stall{}, false
}

func (s *stalls) record(key stallKey, message int64) {
	now := time.Now()
	found, ok := s.last(key)
	found.seen = now
	if !ok || found.message != message {
		found.message, found.since = message, now
	}
	if s.next == nil {
		s.next = map[stallKey]stall{}
	}
	s.next[key] = found
}

// publish ends a census.
func (s *stalls) publish() {
	s.published.Store(new(s.next))
	s.next = nil
}

// Stalled returns for how long readings have found the same message unacknowledged at the head of a queue, or of [PoppedMessages].
func (s *Sampler) Stalled(group, topic string, queue int32, offset int64) time.Duration {
	found, _ := s.stalls.last(stallKey{group, topic, queue})
	if queue != PoppedMessages && found.message != offset {
		return 0
	}
	return found.seen.Sub(found.since)
}
