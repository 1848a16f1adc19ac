package store

import (
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// Any group may read any topic, so max-topics and max-groups do not limit the state for each pair of them: offsets, meters, popped messages
// and their retry topic. max-subscriptions limits the pairs. It applies only to new pairs, and retry topics are counted but not refused.
// Requests that are in flight when the limit is reached may exceed it.

// CheckSubscription refuses a group, or a member that broadcasts, its first offset in a topic when there are too many such
// pairs. REQUIRES: the state lock, shared.
func (s *Store) CheckSubscription(group, topic string) error {
	n, limit := s.Offsets.Len(), s.Config().MaxSubscriptions
	if n < limit || s.Offsets.Named(group, topic) != nil || topic == message.RetryTopic(group) {
		return nil
	}
	return TooManySubscriptions(group, topic, limit)
}

// MaySubscribe is CheckSubscription for a caller that does not hold the state lock.
func (s *Store) MaySubscribe(group, topic string) error {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	return s.CheckSubscription(group, topic)
}

func TooManySubscriptions(group, topic string, limit int) error {
	return refusal.AtLimit("max-subscriptions", "group %s cannot begin to consume topic %s: the limit of %d pairs of group and topic is reached (max-subscriptions). "+
		"Those that are there go on; deleting a topic, or a group with its offsets, makes room, and the setting may be changed while the broker runs", group, topic, limit)
}
