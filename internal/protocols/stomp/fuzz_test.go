package stomp

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/gobwas/ws"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

// A header that a SEND may have reaches a consumer unchanged, unless it is translated or belongs to the frame.
func FuzzHeaders(f *testing.F) {
	for _, name := range []string{"own", "type", "priority", "timestamp", "persistent", "reply-to", "receipt", ""} {
		f.Add(name, "7")
	}
	f.Fuzz(func(t *testing.T, name, value string) {
		sent := []frame.Header{header(name, value)}
		p, err := (&request{Frame: &frame.Frame{Headers: sent}}).properties()
		if err != nil {
			require.True(t, problemOf(err).keepsOpen, err)
			return
		}
		switch got := appendHeaders(nil, p); {
		case slices.Contains(frameHeaders, name):
			require.Empty(t, got)
		case !slices.Contains([]string{"priority", "timestamp", "persistent", "reply-to"}, name):
			require.Equal(t, sent, got)
		}
	})
}

// The destination that a MESSAGE shows leads to the same exchange and key, unless it has escapes that only the server writes.
func FuzzDestination(f *testing.F) {
	for _, text := range []string{"q", "/queue/a%2Fb", "/amq/queue/q", "/topic/a.*", "/exchange/e", "/exchange/e/k", "/reply-queue/a/b", "/x/y"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := parseDestination(text)
		if err != nil {
			require.True(t, problemOf(err).keepsOpen, err)
			return
		}
		require.True(t, isName(d.exchange) && isName(d.key) && d.exchange+d.key != "")
		if !bytes.ContainsFunc([]byte(d.exchange+d.key), func(r rune) bool { return r == '%' || r < ' ' || r > 0x7f }) {
			again, err := parseDestination(formatDestination(d.exchange, d.key))
			require.NoError(t, err)
			require.Equal(t, []string{d.exchange, d.key}, []string{again.exchange, again.key})
		}
	})
}

// Any input of a WebSocket ends, and yields no more bytes than it has.
func FuzzWebSocket(f *testing.F) {
	var seed []byte
	for _, one := range []ws.Frame{ws.NewFrame(ws.OpText, false, []byte("a")), ws.NewPongFrame(nil), ws.NewFrame(ws.OpContinuation, true, nil), ws.NewCloseFrame(nil)} {
		seed = append(seed, ws.MustCompileFrame(ws.MaskFrame(one))...)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, input []byte) {
		n, _ := io.Copy(io.Discard, newMessages(bytes.NewReader(input), &output{closed: true}))
		require.LessOrEqual(t, n, int64(len(input)))
	})
}
