package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplyTextIsShortAndValid(t *testing.T) {
	require.EqualError(t, Errorf(NotFound, 0, "no queue '%s'", "a\xff"), "NOT_FOUND - no queue 'a\uFFFD'")
	for padding, want := range []int{252, 253, 254, 255} {
		e := Errorf(NotFound, 0, "%s%s", strings.Repeat("a", padding), strings.Repeat("\U0001F600", 100))
		require.Len(t, requireReply(t, e).Text, want)
	}
}

func TestCodeDecidesWhatIsClosed(t *testing.T) {
	for _, code := range []Code{311, 312, 313, 403, 404, 405, 406} {
		e := Errorf(code, IDBasicGet, "x")
		channel, m := e.CloseMethod(7)
		require.Equal(t, uint16(7), channel)
		require.Equal(t, &ChannelClose{code, e.Text, IDBasicGet}, m)
		_, m = e.CloseMethod(0)
		require.Equal(t, &ConnectionClose{code, e.Text, IDBasicGet}, m)
	}
	for _, code := range []Code{320, 402, 501, 502, 503, 504, 505, 506, 530, 540, 541, 999} {
		channel, m := Errorf(code, 0, "x").CloseMethod(7)
		require.Zero(t, channel)
		require.Equal(t, IDConnectionClose, m.ID())
	}
	require.Equal(t, "999", Code(999).String())
}
