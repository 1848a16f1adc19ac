package search

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/refusal"
)

// CheckKeys refuses a key that contains a space. A message stores its keys with spaces between them, so such a key would become several,
// and a search for it would find nothing.
func CheckKeys(keys ...string) error {
	for _, key := range keys {
		if strings.Contains(key, " ") {
			return refusal.New(refusal.InvalidParameter, "the key %.100q has a space, which separates the keys of a message: give each word as a key of its own, "+
				"or send keys like %.100q", key, strings.Join(strings.Fields(key), "-"))
		}
	}
	return nil
}
