package popping

import (
	"github.com/metaqio/metaq/internal/storage/view/pop"
	"github.com/metaqio/metaq/message"
)

// Oldest returns the first offset in a queue that a group has popped and not acknowledged, and the number of such messages.
// REQUIRES: the state lock, shared.
func (s *Service) Oldest(group, topic string, queue int32) (first message.QueueOffset, out int) {
	return s.pops.Oldest(group, topic, queue)
}

// Unacknowledged is [pop.View.Unacknowledged]. REQUIRES: the state lock, shared.
func (s *Service) Unacknowledged(group, topic string) (leased, inOrder int, oldest message.Position) {
	return s.pops.Unacknowledged(group, topic)
}

// IsLeased reports whether a group has popped a message and not acknowledged it. REQUIRES: the state lock, shared.
func (s *Service) IsLeased(group string, r *message.Record) bool {
	return !s.Waits(group, r) && s.pops.LeaseState([]byte(group), r.Topic, r.QueueID, r.QueueOffset, 0) != pop.LeaseNone
}

// Waits reports whether a message is queued, without a lease, in its message group. REQUIRES: the state lock, shared.
func (s *Service) Waits(group string, r *message.Record) bool {
	return s.pops.FIFO([]byte(group), r.Topic, r.QueueID).Waits(r.QueueOffset)
}

// WaitingBetween is [pop.FIFO.WaitingBetween]. REQUIRES: the state lock, shared.
func (s *Service) WaitingBetween(group, topic string, queue int32, from, to message.QueueOffset) int {
	return s.pops.FIFO([]byte(group), []byte(topic), queue).WaitingBetween(from, to)
}

// Waiting is [pop.View.Waiting]. REQUIRES: the state lock, shared.
func (s *Service) Waiting(group, topic string, queue int32) pop.Waiting {
	return s.pops.Waiting(group, topic, queue)
}
