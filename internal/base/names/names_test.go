package names

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestNamesConvertBothWays(t *testing.T) {
	for shown, stored := range map[string]string{
		"orders": "orders", "shop.orders": "shop|orders", "prod%orders": "prod%orders", "shop.*": "shop|*", "%LMQ%a.b|c": "%LMQ%a.b|c",
		"%DLQ%my.app 1": "%DLQ%my|app%201", "%RETRY%my.app+shop.orders": "%RETRY%my|app+shop|orders",
	} {
		require.Equal(t, stored, StoredTopic(shown))
		require.Equal(t, stored, StoredTopic(stored))
		require.Equal(t, shown, ShownTopic(stored))
	}
	for shown, stored := range map[string]string{
		"my.app": "my|app", "my.app 1": "my|app%201", "订单": "%E8%AE%A2%E5%8D%95", "my.*": "my|*", "%LMQ%a.b|c:d": "%LMQ%a.b|c:d",
		"prod%billing": "prod%billing", "prod%beta": "prod%beta", "prod%41": "prod%41", "a%0Ab": "a%0Ab", "a%20": "a%20", "a%7Cb": "a%7Cb",
	} {
		require.Equal(t, stored, StoredGroup(shown))
		require.Equal(t, stored, StoredGroup(stored))
		require.Equal(t, shown, ShownGroup(stored))
	}
	require.Equal(t, "a%7Cb%25|c%2A", KafkaGroup("a|b%.c*"))
}

func FuzzAShownNameLeadsBackToItsGroup(f *testing.F) {
	f.Add("my.app 1")
	f.Add("a%20|b")
	f.Fuzz(func(t *testing.T, name string) {
		for _, stored := range []string{name, KafkaGroup(name)} {
			if message.ValidGroup(stored) == nil {
				require.Equal(t, stored, StoredGroup(ShownGroup(stored)))
			}
		}
	})
}
