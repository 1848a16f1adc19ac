package manage

import (
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A lite consumer has its offsets in the light queues of its lite topics, and none in their parent.

// ConsumedLiteQueues lists the light queues through which a group consumes a parent topic. It is empty if the group consumes the parent itself.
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

// asConsumed returns a message with the place at which a group reads it. ok is false if the group's lite topics do not have the message.
func (s Shard) asConsumed(group string, r *message.Record) (_ *message.Record, ok bool) {
	queues := s.ConsumedLiteQueues(group, string(r.Topic))
	if len(queues) == 0 {
		return r, true
	}
	offsets := strings.Split(Property(r, message.PropertyMultiQueueOffset), string(message.LightSeparator))
	for i, name := range strings.Split(Property(r, message.PropertyMultiDispatch), string(message.LightSeparator)) {
		if i >= len(offsets) || !slices.Contains(queues, name) {
			continue
		}
		offset, err := strconv.ParseInt(offsets[i], 10, 64)
		light := *r
		light.Topic, light.QueueID, light.QueueOffset = []byte(name), 0, message.QueueOffset(offset)
		return &light, err == nil
	}
	return r, false
}
