package frame

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAppend(t *testing.T) {
	const special = "\\:\n\r."
	for _, c := range []struct {
		version Version
		frame   Frame
		want    string
	}{
		{V12, frameOf(Receipt, "", "receipt-id", "1"), "RECEIPT\nreceipt-id:1\n\n\x00"},
		{V12, frameOf(Message, "a\x00b", contentLength, "9"), "MESSAGE\ncontent-length:3\n\na\x00b\x00"},
		{V12, frameOf(Message, "", "", "v", "k", "a\x00", "\x00", "v"), "MESSAGE\n\n\x00"},
		{V12, frameOf(Message, "", "k:", special), "MESSAGE\nk\\c:\\\\\\c\\n\\r.\n\n\x00"},
		{V11, frameOf(Message, "", "k:", special), "MESSAGE\nk\\c:\\\\\\c\\n\r.\n\n\x00"},
		{V10, frameOf(Message, "", "k:", special), "MESSAGE\nk\\c:\\:\\n\\r.\n\n\x00"},
		{V12, frameOf(Connected, "", "k", special), "CONNECTED\nk:\\:\\n\\r.\n\n\x00"},
	} {
		require.Equal(t, "before"+c.want, string(c.frame.Append([]byte("before"), c.version)))
	}
}

func FuzzAppend(f *testing.F) {
	f.Add("k:\\", "a\r\n\nb", "\x00")
	f.Add("\r", "\r", "")
	f.Fuzz(func(t *testing.T, name, value, body string) {
		if len(name)+len(value) > 400 || len(body) > testLimits.Body.Bytes {
			return
		}
		sent := frameOf(Message, body, name, value)
		for _, v := range versions {
			frames, err := parseAll(v, string(sent.Append(nil, v)), 7)
			require.NoError(t, err)
			require.Len(t, frames, 1)
			require.Equal(t, sent.Body, frames[0].Body)
			require.LessOrEqual(t, len(frames[0].Headers), 1+min(len(body), 1))
			if v == V12 && name != "" && name != contentLength && !strings.Contains(name+value, "\x00") {
				require.Equal(t, sent.Headers[0], frames[0].Headers[0])
			}
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	f := frameOf(Message, strings.Repeat("x", 100), "destination", "/queue/orders", "subscription", "sub-0", "message-id", "ID:17")
	var wire []byte
	b.ReportAllocs()
	for b.Loop() {
		wire = f.Append(wire[:0], V12)
	}
}
