package message

import "strings"

// Constants for light queues (RocketMQ's "light message queues", LMQ). A light queue is an additional index of messages that are stored in
// ordinary topics. A producer lists the light queues of a message in PropertyMultiDispatch. Clients pull a light queue by its name, as if
// it were queue 0 of a topic.
const (
	LightPrefix    = "%LMQ%" // begins the name of each light queue, and of consumer groups that need not be created
	LightSeparator = ','     // separates the entries in PropertyMultiDispatch and PropertyMultiQueueOffset
	MaxLight       = 255     // maximum length of a light queue's name, in bytes
	// LightOffset is the fixed width, in decimal digits, of each light queue offset in the property PropertyMultiQueueOffset.
	LightOffset = 19
)

// IsLight reports whether name begins with LightPrefix, as the names of light queues (RocketMQ's LMQ) and of their consumer groups do.
func IsLight[S string | []byte](name S) bool {
	return len(name) >= len(LightPrefix) && string(name[:len(LightPrefix)]) == LightPrefix
}

// ValidLight checks the name of a light queue: LightPrefix and at least one more byte, at most 255 bytes in total, without spaces, control
// characters, commas or slashes. The error is a [*NameError].
func ValidLight(name string) error {
	switch {
	case !IsLight(name) || len(name) == len(LightPrefix):
		return &NameError{Kind: "light queue", Name: name, Why: "does not begin with " + LightPrefix + " and go on"}
	case len(name) > MaxLight:
		return &NameError{Kind: "light queue", Name: name, Why: "is too long", Limit: MaxLight}
	}
	for i := range len(name) {
		if c := name[i]; c <= ' ' || c == 0x7f || c == LightSeparator || c == '/' {
			return &NameError{Kind: "light queue", Name: name, Why: "has a blank, a control character, a comma or a slash"}
		}
	}
	return nil
}

// HasLights reports whether the messages of a topic are indexed in the light queues (RocketMQ's LMQ) that their PropertyMultiDispatch
// names. It is false for system, reply, retry and dead-letter topics. Those topics contain the broker's copies of a message, and a light
// queue must get only the original.
func HasLights[S string | []byte](topic S) bool {
	return len(topic) > 0 && topic[0] != '%' && !IsSystemTopic(string(topic)) && string(topic) != TopicUndelivered && !strings.HasSuffix(string(topic), replyTopicSuffix)
}
