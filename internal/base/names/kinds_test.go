package names

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANameConvertsByItsKind(t *testing.T) {
	for shown, stored := range map[string]string{
		"topic/shop.orders": "topic/shop|orders", "group/my.app 1": "group/my|app%201", "subscription/a.b@c.d@e": "subscription/a|b@c|d%40e",
		"subscription/a.*": "subscription/a|*", "user/ann.lee": "user/ann.lee", "producer/a.b": "producer/a.b", "10.0.0.1:10911": "10.0.0.1:10911",
	} {
		require.Equal(t, stored, StoredKey(shown))
		require.Equal(t, stored, StoredKey(stored))
		require.Equal(t, shown, ShownKey(stored))
	}
}

func TestOnlyTheNamesInATextGetDots(t *testing.T) {
	for stored, shown := range map[string]string{
		`topic[a|b] of group "c|d%27" has tag x||y`:   `topic[a.b] of group "c.d%27" has tag x||y`,
		"Sub on 'Topic:a|*' and subscription/a|b@c|d": "Sub on 'Topic:a.*' and subscription/a.b@c.d",
		"topic %LMQ%a|b does not match (a|b)":         "topic %LMQ%a|b does not match (a|b)",
	} {
		require.Equal(t, shown, ShownInText(stored))
	}
}
