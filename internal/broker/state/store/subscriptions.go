package store

import (
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Each group may read each topic, so their limits do not bound what is kept for a pair of them: offsets, meters, popped messages and
// their retry topic. max-subscriptions does. Like those limits it concerns what is new, and retry topics are counted but not
// refused. Requests that are on their way when it is reached may pass it.

// CheckSubscription refuses a group, or a member that broadcasts, its first offset in a topic when there are too many such
// pairs. REQUIRES: the state lock, shared.
func (s *Store) CheckSubscription(group, topic string) error {
	n, limit := s.Offsets.Len(), s.Config().MaxSubscriptions
	if n < limit || s.Offsets.Named(group, topic) != nil || topic == message.RetryTopic(group) {
		return nil
	}
	return TooManySubscriptions(group, topic, limit)
}

// MaySubscribe is CheckSubscription for who does not hold the lock.
func (s *Store) MaySubscribe(group, topic string) error {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	return s.CheckSubscription(group, topic)
}

func TooManySubscriptions(group, topic string, limit int) error {
	return refusal.AtLimit("max-subscriptions", "group %s cannot begin to consume topic %s: the limit of %d pairs of group and topic is reached (max-subscriptions). "+
		"Those that are there go on; deleting a topic, or a group with its offsets, makes room, and the setting may be changed while the broker runs", group, topic, limit)
}
