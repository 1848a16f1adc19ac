package filter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestATagIsNameableIfItsOwnExpressionSelectsIt(t *testing.T) {
	for tag, want := range map[string]bool{
		"paid": true, "a b": true, "a|b": true, "|": true, "a*": true, "订单": true, "订单\u3000": true, "\u00a0a": true, "\u3000": true,
		"a||b": false, "a || b": false, "||": false, " a": false, "a ": false, "a\r\n": false, "\ta": false, " ": false, "*": false,
	} {
		require.Equal(t, want, Nameable([]byte(tag)), "%q", tag)
		f, err := parseTags(tag + " || other")
		require.NoError(t, err)
		selected := f.MatchTag(message.TagHash([]byte(tag))) && f.MatchProperties(message.AppendProperty(nil, message.PropertyTags, tag))
		require.Equal(t, want || tag == "*", selected, "%q", tag)
	}
	require.True(t, Nameable(nil))
}

func TestATagWithABlankOrTwoBarsIsAmbiguous(t *testing.T) {
	for _, tag := range []string{"a b", " a", "a ", " ", "a\tb", "a\r\n", "a||b", "||", "*", "订单\u3000退款", "\u00a0a"} {
		require.True(t, Ambiguous([]byte(tag)), "%q", tag)
	}
	for _, tag := range []string{"", "paid", "a|b", "|a|", "a*", "订单", "\xb6\xa0\x85"} {
		require.False(t, Ambiguous([]byte(tag)), "%q", tag)
		require.True(t, Nameable([]byte(tag)), "%q", tag)
	}
	long := []byte("a-tag-that-is-longer-than-a-buffer-on-the-stack")
	require.Zero(t, testing.AllocsPerRun(10, func() { Ambiguous(long) }))
}
