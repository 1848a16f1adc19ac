package message

import "strings"

// A light queue (RocketMQ's LMQ) stores no messages itself. A message of an ordinary topic lists, in PropertyMultiDispatch, the light
// queues in which it also appears. Clients pull a light queue like queue 0 of a topic.
const (
	LightPrefix    = "%LMQ%" // prefix of light queue names, and of groups that can be used without being created
	LightSeparator = ','     // separates the entries of a list of names or offsets
	MaxLight       = 255     // maximum length of a light queue's name, in bytes
	// LightOffset is the number of digits of each offset in PropertyMultiQueueOffset.
	LightOffset = 19
)

// IsLight reports whether a queue or group name begins with LightPrefix.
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

// HasLights reports whether the messages of a topic appear in the light queues that they list. It is false for system, reply, retry and
// dead-letter topics, so that a light queue gets only the original message, and none of its internal copies.
func HasLights[S string | []byte](topic S) bool {
	return len(topic) > 0 && topic[0] != '%' && !IsSystemTopic(string(topic)) && string(topic) != TopicUndelivered && !strings.HasSuffix(string(topic), replyTopicSuffix)
}
