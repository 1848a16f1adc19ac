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
