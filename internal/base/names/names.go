package names

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/message"
)

// groupTopicPrefixes begin the topics that are named after a group.
var groupTopicPrefixes = []string{message.RetryPrefix, message.DLQPrefix}

// StoredTopic returns the stored name of a topic: shop|orders for shop.orders.
func StoredTopic(name string) string {
	if message.IsLight(name) {
		return name
	}
	for _, prefix := range groupTopicPrefixes {
		if group, ok := strings.CutPrefix(name, prefix); ok {
			return prefix + StoredGroup(group)
		}
	}
	return strings.ReplaceAll(name, ".", "|")
}

// StoredGroup returns the stored name of a group: my|app%201 for "my.app 1". It keeps the wildcard of rules and the separator of retry topics.
func StoredGroup(name string) string {
	if message.IsLight(name) {
		return name
	}
	return escape(name, "%|*+")
}

// KafkaGroup returns the stored name of the group that a Kafka client names. Unlike [StoredGroup], it also escapes % and |.
func KafkaGroup(name string) string { return escape(name, "") }

func escape(name, kept string) string {
	stored := make([]byte, 0, len(name))
	for _, c := range []byte(name) {
		switch {
		case Unescaped(c) || strings.IndexByte(kept, c) >= 0:
			stored = append(stored, c)
		case c == '.':
			stored = append(stored, '|')
		default:
			stored = fmt.Appendf(stored, "%%%02X", c)
		}
	}
	return string(stored)
}

// Unescaped reports whether a byte is the same in Kafka's names and in stored names.
func Unescaped(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-'
}

// ShownTopic returns the name under which people know a stored topic. [StoredTopic] converts the result back.
func ShownTopic(stored string) string {
	if message.IsLight(stored) {
		return stored
	}
	for _, prefix := range groupTopicPrefixes {
		if group, ok := strings.CutPrefix(stored, prefix); ok {
			return prefix + ShownGroup(group)
		}
	}
	return strings.ReplaceAll(stored, "|", ".")
}

// ShownGroup returns the name under which people know a stored group. [StoredGroup] converts the result back.
// Escapes stay where the text would not be printable or would convert to another name, as with the % of a RocketMQ namespace.
func ShownGroup(stored string) string {
	if message.IsLight(stored) {
		return stored
	}
	dotted := strings.ReplaceAll(stored, "|", ".")
	text, err := url.PathUnescape(dotted)
	if err != nil || text == dotted || !printable(text) || StoredGroup(text) != stored {
		return dotted
	}
	return text
}

func printable(text string) bool {
	return utf8.ValidString(text) && text == strings.TrimSpace(text) && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) })
}
