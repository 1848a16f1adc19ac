package message

import "strings"

// A light queue (RocketMQ's LMQ) stores no messages itself. A message of an ordinary topic lists, in PropertyMultiDispatch, the light
// queues in which it also appears. Clients pull a light queue like queue 0 of a topic.
const (
	LightPrefix    = "%LMQ%" // begins the names of light queues, and of groups that need not be created
	LightSeparator = ','     // separates the entries of a list of names or offsets
	MaxLight       = 255     // maximum length of a light queue's name, in bytes
	// LightOffset is how many digits an offset has in PropertyMultiQueueOffset.
	LightOffset = 19
)

// IsLight reports whether name begins with LightPrefix, as light queues and groups that need not be created do.
func IsLight[S string | []byte](name S) bool {
	return len(name) >= len(LightPrefix) && string(name[:len(LightPrefix)]) == LightPrefix
}

// ValidLight checks the name of a light queue: LightPrefix and at least one more byte, 255 together, without blanks, control characters, commas
// and slashes. The error is a [*NameError].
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

// HasLights reports whether the messages of a topic appear in the light queues that they list. That is false for the topics of waiting
// copies, retries and dead letters, because only the original message appears there.
func HasLights[S string | []byte](topic S) bool {
	return len(topic) > 0 && topic[0] != '%' && !IsSystemTopic(string(topic)) && string(topic) != TopicUndelivered && !strings.HasSuffix(string(topic), replyTopicSuffix)
}
