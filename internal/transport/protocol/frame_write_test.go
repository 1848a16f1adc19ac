package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// appendPieces writes c as those do who send millions.
func appendPieces(dst []byte, c *Command) []byte {
	at := len(dst)
	dst = BeginBinary(dst, c.Code, c.Language, c.Version, c.Opaque, c.Flag, c.Remark)
	for i := range c.Ext.Len() {
		f := c.Ext.At(i)
		dst = AppendField(dst, string(f.Key), f.Value)
	}
	dst = append(EndBinary(dst, at), c.Body...)
	EndFrame(dst, at)
	return dst
}

func TestFrameInPieces(t *testing.T) {
	c := Command{Code: 310, Language: LanguageGo, Version: ServerVersion, Opaque: 7, Flag: FlagOneway, Encoding: Binary, Body: []byte("body")}
	for _, remark := range []string{"", "why"} {
		c.Remark = remark
		c.Ext.Reset()
		c.Ext.Set("a", "group")
		c.Ext.SetInt("g", -12)
		require.Equal(t, c.Append([]byte("before")), appendPieces([]byte("before"), &c))
	}
	number := AppendIntField(nil, "g", -12)
	require.Equal(t, AppendField(nil, "g", "-12"), number)
	require.Equal(t, number, EndField(append(BeginField(nil, "g"), "-12"...), len(number)-3))
	require.Equal(t, LanguageOther, Language(BeginBinary(nil, 1, 200, 0, 0, 0, "")[10]))
}

func TestAppendRequest(t *testing.T) {
	c := Command{Code: 310, Opaque: 1, Flag: FlagResponse, Body: []byte("body")}
	for _, flag := range []int32{0, FlagOneway} {
		var got Command
		require.NoError(t, got.Decode(c.AppendRequest(nil, 9, flag)))
		require.Equal(t, []int32{310, 9, flag}, []int32{got.Code, got.Opaque, got.Flag})
		require.Equal(t, c.Body, got.Body)
	}
	require.Equal(t, int32(1), c.Opaque)
}

func BenchmarkAppendPieces(b *testing.B) {
	var c Command
	require.NoError(b, c.Decode(recordedFrame(b, "java-send-binary/3")))
	var dst []byte
	b.ReportAllocs()
	for b.Loop() {
		dst = appendPieces(dst[:0], &c)
	}
}
