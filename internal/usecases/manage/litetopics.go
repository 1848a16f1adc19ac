package manage

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// A lite consumer has its offsets in the light queues of its lite topics, and none in their parent.

// ConsumedLiteQueues lists the light queues through which a group consumes a parent topic.
// It is empty if the group consumes the parent itself.
func (s Shard) ConsumedLiteQueues(group, parent string) []string {
	topics := s.admin().Consumes(group)
	if slices.Contains(topics, parent) {
		return nil
	}
	return slices.DeleteFunc(topics, func(name string) bool {
		own, _, lite := queue.SplitLite(name)
		return !lite || own != parent
	})
}

// checkNotLite refuses a reset in a parent topic, which would move no lite consumer.
func (s Shard) checkNotLite(group, topic string) error {
	if queues := s.ConsumedLiteQueues(group, topic); len(queues) > 0 {
		return &refusal.Error{
			Reason: refusal.Conflict, Text: "group " + group + " consumes lite topics, and has its offsets in those and not in topic " + topic,
			Next: "Name a lite topic as the topic, such as " + queues[0] + ".",
		}
	}
	return nil
}
