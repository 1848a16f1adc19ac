package jms

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

var likeCases = []struct {
	pattern, escape, text string
	want                  bool
}{
	{"", "", "", true},
	{"", "", "a", false},
	{"%", "", "", true},
	{"_", "", "", false},
	{"a", "", "A", false},
	{"a", "", "ab", false},
	{"a.*", "", "abc", false},
	{"a%a", "", "a", false},
	{"a%%a", "", "aa", true},
	{"%ab%ba%", "", "aba", false},
	{"%a_c%d", "", "aabcd", true},
	{"%a_c%c", "", "abc", false},
	{"_%_", "", "é", false},
	{"_%é_😀%_", "", "😀ééé😀é", true},
	{"a_%", "", "a\nb\n", true},
	{`\_`, "", `\a`, true},
	{`\_%`, `\`, "_a", true},
	{`\_%`, `\`, "aa", false},
	{"é%éé", "é", "%é", true},
	{"!a", "!", "a", true},
	{"a!", "!", "a!", true},
	{"%%", "%", "a", false},
	{"%a" + strings.Repeat("_", 254) + "b%", "", "aa" + strings.Repeat("x", 254) + "b", true},
	{"%a" + strings.Repeat("_", 254) + "b%", "", "xa" + strings.Repeat("x", 253) + "b", false},
	// A matcher that goes back would not finish this one.
	{strings.Repeat("%a", 50) + "%b%", "", strings.Repeat("a", 1000), false},
}

func TestLike(t *testing.T) {
	for _, c := range likeCases {
		p, err := compilePattern(c.pattern, c.escape)
		require.NoError(t, err)
		require.Equal(t, c.want, p.match(c.text), "%q LIKE %q", c.text, c.pattern)
	}
}

func FuzzLikeAgreesWithRegexp(f *testing.F) {
	for _, c := range likeCases {
		f.Add(c.pattern, c.text)
	}
	f.Fuzz(func(t *testing.T, source, text string) {
		p, err := compilePattern(source, "")
		if err != nil || !utf8.ValidString(source) || !utf8.ValidString(text) {
			return
		}
		expression := strings.NewReplacer("%", ".*", "_", ".").Replace(regexp.QuoteMeta(source))
		require.Equal(t, regexp.MustCompile("(?s)^"+expression+"$").MatchString(text), p.match(text))
	})
}

func BenchmarkLikeWithoutMatch(b *testing.B) {
	p, err := compilePattern("%"+strings.Repeat("a_", 127)+"b%", "")
	require.NoError(b, err)
	long := strings.Repeat("a", 64<<10)
	b.SetBytes(int64(len(long)))
	b.ReportAllocs()
	for b.Loop() {
		p.match(long)
	}
}
