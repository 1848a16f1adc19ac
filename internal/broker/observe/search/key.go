package search

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/key"
)

// CheckKeys refuses to send a key that contains a space. A message stores its keys with spaces between them, so such a key would become several.
func CheckKeys(keys ...string) error {
	for _, k := range keys {
		if strings.Contains(k, " ") {
			return refusal.New(refusal.InvalidParameter, "the key %.100q has a space, which separates the keys of a message: give each word as a key of its own, "+
				"or send keys like %.100q", k, strings.Join(strings.Fields(k), "-"))
		}
	}
	return nil
}

// KindOfKey returns the kind of query that finds the messages with a key.
func KindOfKey(text string) KeyKind {
	if strings.Contains(text, " ") {
		return AllKeys
	}
	return WordOfKeys
}

// indexed returns what to look up in the index, which has only words. The longest word of a key is likely to be the rarest.
func (q *Query) indexed() (longest []byte) {
	if q.Kind != AllKeys {
		return []byte(q.Key)
	}
	for word := range key.Words([]byte(q.Key)) {
		if len(word) > len(longest) {
			longest = word
		}
	}
	return longest
}
