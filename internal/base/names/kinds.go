package names

import (
	"regexp"
	"strings"

	"github.com/metaqio/metaq/message"
)

// Stored returns the stored name of a "topic", a "group" or a "subscription", which is named TOPIC@GROUP. Names of other kinds stay as they are.
func Stored(kind, name string) string { return convert(kind, name, StoredTopic, StoredGroup) }

// Shown converts a stored name to the name that users see. It is the inverse of [Stored].
func Shown(kind, stored string) string { return convert(kind, stored, ShownTopic, ShownGroup) }

// StoredKey is [Stored] for KIND/NAME.
func StoredKey(key string) string { return convertKey(key, Stored) }

// ShownKey undoes [StoredKey].
func ShownKey(key string) string { return convertKey(key, Shown) }

func convert(kind, name string, topic, group func(string) string) string {
	switch kind {
	case "topic":
		return topic(name)
	case "group":
		return group(name)
	case "subscription":
		if t, g, both := strings.Cut(name, "@"); both {
			return topic(t) + "@" + group(g)
		}
		return topic(name)
	}
	return name
}

func convertKey(key string, convert func(kind, name string) string) string {
	kind, name, ok := strings.Cut(key, "/")
	if !ok {
		return key
	}
	return kind + "/" + convert(kind, name)
}

// nameInText finds a name by the word before it, as in `topic "a|b"`, `topic[a|b]` and `Group:a|*`.
var nameInText = regexp.MustCompile(`(?i)\b(?:topic|group|subscription|namespace)(?:[:/[]| ["'[]?)[\w%|+@-]+`)

// ShownInText restores the dots in the topic and group names that a text mentions. Escapes stay, because the text may contain a command
// that users copy.
func ShownInText(text string) string {
	if !strings.Contains(text, "|") {
		return text
	}
	return nameInText.ReplaceAllStringFunc(text, func(found string) string {
		if strings.Contains(found, message.LightPrefix) {
			return found
		}
		return strings.ReplaceAll(found, "|", ".")
	})
}
