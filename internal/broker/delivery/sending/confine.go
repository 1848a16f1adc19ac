package sending

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Confine returns the properties for the copy of a message in a topic, as a replay, resend, salvage or import makes it. It removes the
// properties that lead to another topic. Of the light queues, only lite topics of that topic stay. RETRY_TOPIC, which names the origin of
// retries, stays only if it names that topic, or if the copy is itself a retry or dead letter; the copy then belongs to the topic that
// RETRY_TOPIC names.
//
// Delays and transactions only postpone the arrival in the same topic. The caller decides whether they still apply.
func Confine(props []byte, topic string) []byte {
	drop := []string{message.PropertyMultiDispatch, message.PropertyMultiQueueOffset}
	if origin, ok := message.Property(props, message.PropertyRetryTopic); ok && !message.HasLights(topic) {
		topic = string(origin)
	} else if string(origin) != topic {
		drop = append(drop, message.PropertyRetryTopic)
	}
	separator := []byte{message.LightSeparator}
	names, dispatched := message.Property(props, message.PropertyMultiDispatch)
	own := slices.DeleteFunc(bytes.Split(names, separator), func(name []byte) bool {
		parent, _, isLite := queue.SplitLite(string(name))
		return !isLite || parent != topic
	})
	if dispatched && len(own) == 0 {
		drop = append(drop, message.PropertyLiteTopic)
	}
	return message.AppendPropertyAt(message.AppendWithout(nil, props, drop...), 0, message.PropertyMultiDispatch, bytes.Join(own, separator))
}

// ConfinePairs is Confine for a list of names and values.
func ConfinePairs(pairs [][2]string, topic string) [][2]string {
	leads := func(p [2]string) bool { return slices.Contains(routingProperties, p[0]) }
	var props []byte
	for _, p := range pairs {
		if leads(p) && message.ValidProperty(p[0], p[1]) {
			props = message.AppendProperty(props, p[0], p[1])
		}
	}
	pairs = slices.DeleteFunc(slices.Clone(pairs), leads)
	for name, value := range message.Properties(Confine(props, topic)) {
		pairs = append(pairs, [2]string{string(name), string(value)})
	}
	return pairs
}

// routingProperties are the properties that can lead a message to another topic, which Confine examines.
var routingProperties = []string{message.PropertyMultiDispatch, message.PropertyMultiQueueOffset, message.PropertyLiteTopic, message.PropertyRetryTopic}

// DirectsDelivery reports whether a property says when or where one send of a message is delivered, so that a copy must not have it.
func DirectsDelivery[S string | []byte](name S) bool {
	switch string(name) {
	case message.PropertyDelayLevel, message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyHalf, message.PropertyProducerGroup,
		message.PropertyTransactionID, message.PropertyTransactionChecks, message.PropertyPreparedQueueOffset, message.PropertyCRC32, PropertyStartDeliverTime,
		txn.PropertySender:
		return true
	}
	return len(name) > len(timerPrefix) && string(name[:len(timerPrefix)]) == timerPrefix
}

// LeadsElsewhere reports whether a property can lead a message to another topic.
func LeadsElsewhere(name []byte) bool { return slices.Contains(routingProperties, string(name)) }

const timerPrefix = "TIMER_"

// AttributeOrderProperty names the property by which the copies of a topic's messages keep their order.
const AttributeOrderProperty = "order.property"
