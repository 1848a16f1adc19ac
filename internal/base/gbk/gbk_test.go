package gbk

import (
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestOnlyGBKTextIsDecoded(t *testing.T) {
	for body, want := range map[string]string{
		"\xb6\xa9\xb5\xa5 17\r\n":   "订单 17\r\n",
		"\xd6\xec\xe9\x46\xbb\xf9":  "朱镕基", // the second character is not in GB 2312
		"订单":                        "",
		"caf\xe9s":                  "",
		"\x08\x01\x12\x02\xb6\xa9":  "",
		"\xff\xfe":                  "",
		"\xb6\xa9\xb5\xa5\xb6":      "",
		"\xb6\xa9\xb5\xa5\x81\x20x": "",
	} {
		text, ok := Text([]byte(body), false)
		require.Equal(t, want, string(text), "%q", body)
		require.Equal(t, want != "", ok, "%q", body)
	}
	text, _ := Text([]byte("\xb6\xa9\xb5"), true)
	require.Equal(t, "订", string(text))
}

func FuzzText(f *testing.F) {
	f.Add([]byte("\xb6\xa9\xb5"), true)
	f.Fuzz(func(t *testing.T, body []byte, cut bool) {
		text, ok := Text(body, cut)
		require.True(t, utf8.Valid(text))
		require.Equal(t, ok, len(text) > 0)
	})
}
