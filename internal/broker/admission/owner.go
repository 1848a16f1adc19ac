package admission

import (
	"bytes"

	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Owner is the topic and group to which a message belongs, whichever topic stores it.
type Owner struct {
	Topic []byte // that its producer has sent it to
	Group []byte // of a retry or a dead letter
	Dead  bool
}

// OwnerOf returns the owner of a stored message. The names alias the record.
func OwnerOf(rec *message.Record) (o Owner) {
	o.Topic = rec.Topic
	if isStagingTopic(o.Topic) {
		o.Topic = propertyOr(rec, message.PropertyRealTopic, o.Topic)
	}
	rest, retry := bytes.CutPrefix(o.Topic, []byte(message.RetryPrefix))
	if !retry {
		rest, o.Dead = bytes.CutPrefix(o.Topic, []byte(message.DLQPrefix))
	}
	if retry || o.Dead {
		group, popped, named := bytes.Cut(rest, []byte("+"))
		o.Group, o.Topic = group, propertyOr(rec, message.PropertyRetryTopic, o.Topic)
		if named {
			o.Topic = popped
		}
	}
	o.Topic = OwnerTopic(o.Topic)
	return o
}

// presentOwnerOf is [OwnerOf], except for a message that was sent to a deleted topic: the rights to a new topic of that name do not reach it.
func (s *State) presentOwnerOf(rec *message.Record) Owner {
	o := OwnerOf(rec)
	if s.Queues == nil {
		return o
	}
	if t := s.Queues.Topic(o.Topic); t != nil && (rec.Position < t.Created() || string(rec.Topic) == message.TopicUndelivered) {
		o.Topic = rec.Topic
	}
	return o
}

// OwnerTopic is [OwnerOf] for a request that names a topic: the parent of a lite topic, and otherwise the topic itself.
func OwnerTopic(name []byte) []byte {
	if !message.IsLight(name) {
		return name
	}
	if parent, _, ok := queue.SplitLite(string(name)); ok {
		return name[litePrefixBytes:][:len(parent)]
	}
	return name
}

// litePrefixBytes is the length of what precedes the parent in the name of a lite topic.
const litePrefixBytes = len(message.LightPrefix + "$")

func propertyOr(rec *message.Record, name string, otherwise []byte) []byte {
	if value, ok := message.Property(rec.Properties, name); ok {
		return value
	}
	return otherwise
}

// isStagingTopic reports whether a system topic contains messages that have not reached their own topic yet, or never will.
func isStagingTopic(topic []byte) bool {
	switch string(topic) {
	case message.TopicSchedule, message.TopicTimer, message.TopicHalf, message.TopicTransactionStale, message.TopicUndelivered, DelayedTopic:
		return true
	}
	return false
}

// IsTraceTopic reports whether clients send their traces to a topic by default.
func IsTraceTopic(topic []byte) bool {
	return string(topic) == message.TopicTrace || hasPrefix(topic, message.SystemTopicPrefix+"TRACE_DATA_")
}
