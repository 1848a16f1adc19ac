package sending

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACopyStaysInItsTopic(t *testing.T) {
	const lite = "__LITE_TOPIC=a INNER_MULTI_DISPATCH=%LMQ%x,%LMQ%$T$a,%LMQ%$U$a INNER_MULTI_QUEUE_OFFSET=1,2,3"
	encode := strings.NewReplacer("=", "\x01", " ", "\x02").Replace
	for _, c := range []struct{ topic, has, want string }{
		{"T", "k=v DELAY=3", "k=v DELAY=3"},
		{"T", lite + " k=v", "__LITE_TOPIC=a k=v INNER_MULTI_DISPATCH=%LMQ%$T$a "},
		{"V", lite + " k=v", "k=v"},
		{"V", "INNER_MULTI_DISPATCH=%LMQ%x INNER_MULTI_DISPATCH=%LMQ%y", ""},
		{"V", "__LITE_TOPIC=ordinary", "__LITE_TOPIC=ordinary"},
		{"V", "RETRY_TOPIC=T " + lite, ""},
		{"T", "RETRY_TOPIC=T", "RETRY_TOPIC=T"},
		{"%RETRY%G", "RETRY_TOPIC=T " + lite, "RETRY_TOPIC=T __LITE_TOPIC=a INNER_MULTI_DISPATCH=%LMQ%$T$a "},
		{"%DLQ%G", "RETRY_TOPIC=V " + lite, "RETRY_TOPIC=V "},
	} {
		require.Equal(t, encode(c.want), string(Confine([]byte(encode(c.has)), c.topic)), "%v", c)
	}
	pairs := [][2]string{{"INNER_MULTI_DISPATCH", "%LMQ%$U$a,%LMQ%$T$a"}, {"RETRY_TOPIC", "U"}, {"__LITE_TOPIC", "a\x02DELAY\x013"}, {"k", "v"}}
	require.Equal(t, [][2]string{{"k", "v"}, {"INNER_MULTI_DISPATCH", "%LMQ%$T$a"}}, ConfinePairs(pairs, "T"))
}
