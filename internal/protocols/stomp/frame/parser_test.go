package frame

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var testLimits = Limits{Head: Limit{1000, "head-limit"}, Body: Limit{100, "body-limit"}}

// frameOf takes the headers as names and values in turn.
func frameOf(command, body string, headers ...string) Frame {
	f := Frame{Command: command, Body: append([]byte(nil), body...)}
	for pair := range slices.Chunk(headers, 2) {
		f.Headers = append(f.Headers, Header{pair[0], pair[1]})
	}
	return f
}

// parseAll passes the input in pieces of one size, and overwrites each piece afterwards, as a connection reuses its buffer.
func parseAll(v Version, input string, size int) (frames []Frame, err error) {
	p := NewParser(testLimits)
	p.SetVersion(v)
	for piece := range slices.Chunk([]byte(input), size) {
		for rest := piece; ; {
			var f *Frame
			if f, rest, err = p.Parse(rest); err != nil {
				return frames, err
			}
			if f == nil {
				break
			}
			frames = append(frames, Frame{f.Command, append([]Header(nil), f.Headers...), append([]byte(nil), f.Body...)})
		}
		clear(piece)
	}
	return frames, nil
}

var accepted = []struct {
	name    string
	version Version
	input   string
	want    Frame
}{
	{"no headers", V12, "DISCONNECT\n\n\x00", frameOf(Disconnect, "")},
	{"unknown command", V12, "send\n\n\x00", frameOf("send", "")},
	{"heart-beats and NULs", V12, "\n\r\n\x00\nSEND\n\nhi\x00\x00\r\n", frameOf(Send, "hi")},
	{"CRLF", V12, "SEND\r\nk:v\r\n\r\n\r\n\x00", frameOf(Send, "\r\n", "k", "v")},
	{"escapes", V12, "SEND\nk\\c\\\\:a\\c\\n\\r\\\\n\n\n\\n\x00", frameOf(Send, `\n`, `k:\`, "a:\n\r\\n")},
	{"colon and spaces", V12, "SEND\n k : a:b \n\n\x00", frameOf(Send, "", " k ", " a:b ")},
	{"empty name and value", V12, "SEND\n:v\nk:\n\n\x00", frameOf(Send, "", "", "v", "k", "")},
	{"NUL in a header", V12, "SEND\nk:a\x00b\n\n\x00", frameOf(Send, "", "k", "a\x00b")},
	{"repeated header", V12, "SEND\nk:1\nK:2\nk:3\n\n\x00", frameOf(Send, "", "k", "1", "K", "2")},
	{"often repeated header", V12, "SEND\nk:1\n" + strings.Repeat("l:2\nk:3\n", fewHeaders) + "\n\x00", frameOf(Send, "", "k", "1", "l", "2")},
	{"length", V12, "SEND\ncontent-length: +3 \ncontent-length:1\n\na\x00b\x00", frameOf(Send, "a\x00b", contentLength, " +3 ")},
	{"length zero", V12, "SEND\ncontent-length:0\n\n\x00", frameOf(Send, "", contentLength, "0")},
	{"length in another frame", V12, "MESSAGE\ncontent-length:1\n\n\x00\x00", frameOf(Message, "\x00", contentLength, "1")},
	{"CONNECT", V12, "CONNECT\naccept-version:1.2\nk: a\\b\n\n\x00", frameOf(Connect, "", "accept-version", "1.2", "k", ` a\b`)},
	{"CONNECT of 1.0", V12, "CONNECT\nlogin: guest\n\n\x00", frameOf(Connect, "", "login", "guest")},
	{"CONNECTED", V12, "CONNECTED\nk:\\c\n\n\x00", frameOf(Connected, "", "k", `\c`)},
	{"STOMP", V12, "STOMP\nk:\\c\n\n\x00", frameOf(Stomp, "", "k", ":")},
	{"CR in 1.1", V11, "SEND\r\nk:a\rb\\r\r\n\r\n\x00", frameOf(Send, "", "k", "a\rb\r")},
	{"1.0", V10, "SEND\r\nk:  C:\\dir \n\n\x00", frameOf(Send, "", "k", `C:\dir `)},
	{"largest head", V12, "\r\n" + strings.Repeat("X", 998) + "\n\n\x00", frameOf(strings.Repeat("X", 998), "")},
	{"largest body", V12, "SEND\n\n" + strings.Repeat("x", 100) + "\x00", frameOf(Send, strings.Repeat("x", 100))},
}

func TestAcceptedFramesCutAnywhere(t *testing.T) {
	for _, c := range accepted {
		t.Run(c.name, func(t *testing.T) {
			for size := 1; size <= 2*len(c.input); size++ {
				frames, err := parseAll(c.version, c.input+c.input, size)
				require.NoError(t, err)
				require.Equal(t, []Frame{c.want, c.want}, frames, "pieces of %d", size)
			}
		})
	}
}

var refused = []struct {
	input string
	cause error
	want  string
}{
	{"\rSEND\n", ErrMalformed, `the command "\rSEND" contains a CR or a NUL`},
	{"DISCONNECT\x00\n", ErrMalformed, "contains a CR or a NUL"},
	{"SEND\nk\n", ErrMalformed, `the header "k" has no colon`},
	{"SEND\nk:a\rb\n", ErrMalformed, `the header "k" contains a CR`},
	{"SEND\nk:\\t\n", ErrMalformed, `a backslash before "t"`},
	{"SEND\nk\\:v\n", ErrMalformed, "ends with a single backslash"},
	{"SEND\ncontent-length:-1\n\n", ErrMalformed, `content-length is "-1"`},
	{"SEND\ncontent-length:\n\n", ErrMalformed, `content-length is ""`},
	{"SEND\ncontent-length:1\n\nab", ErrMalformed, "no NUL follows the 1 bytes"},
	{"SEND\ncontent-length:101\n\n", ErrTooLarge, "more than 100 bytes of body (body-limit)"},
	{"SEND\ncontent-length:99999999999999999999\n\n", ErrTooLarge, "body-limit"},
	{"SEND\n\n" + strings.Repeat("x", 101), ErrTooLarge, "body-limit"},
	{strings.Repeat("X", 1001), ErrTooLarge, "more than 1000 bytes of command and headers (head-limit)"},
	{"SEND\n" + strings.Repeat("k:v\n", 249), ErrTooLarge, "head-limit"},
}

func TestRefusedFramesCutAnywhere(t *testing.T) {
	for _, c := range refused {
		for size := 1; size <= len(c.input); size++ {
			_, err := parseAll(V12, c.input, size)
			require.ErrorIs(t, err, c.cause, "%q", c.input)
			require.ErrorContains(t, err, c.want)
		}
	}
}

func TestRefusedBytesAreNotBuffered(t *testing.T) {
	for _, start := range []string{"", "SEND\nk:", "SEND\n\n"} {
		p := NewParser(testLimits)
		_, _, err := p.Parse([]byte(start + strings.Repeat("x", 1<<20)))
		require.ErrorIs(t, err, ErrTooLarge)
		require.Less(t, cap(p.head.text)+cap(p.body), 100)
	}
}

func TestErrorStaysAndKeepsTheReceipt(t *testing.T) {
	p := NewParser(testLimits)
	_, _, err := p.Parse([]byte("SEND\nreceipt:7\ncontent-length:101\n\n"))
	require.ErrorIs(t, err, ErrTooLarge)
	_, _, again := p.Parse([]byte("SEND\n\n\x00"))
	require.Equal(t, err, again)
	id, _ := p.Receipt()
	require.Equal(t, "7", id)

	p = NewParser(testLimits)
	_, rest, err := p.Parse([]byte("SEND\nreceipt:7\n\n\x00SEND\nk\n"))
	require.NoError(t, err)
	_, _, err = p.Parse(rest)
	require.ErrorIs(t, err, ErrMalformed)
	_, found := p.Receipt()
	require.False(t, found, "the receipt belongs to the frame before")
}

func TestLargeFrameAfterNewLimits(t *testing.T) {
	const size = 1 << 20
	p := NewParser(testLimits)
	p.SetLimits(Limits{Head: Limit{Bytes: 2 * size}, Body: Limit{Bytes: size}})
	large := strings.Repeat("x", size)
	for _, b := range fmt.Appendf(nil, "SEND\nk:%s\n\n%s", large, large) {
		if _, _, err := p.Parse([]byte{b}); err != nil {
			require.NoError(t, err)
		}
	}
	require.True(t, p.InFrame())
	f, rest, err := p.Parse([]byte("\x00\r\n"))
	require.NoError(t, err)
	require.Equal(t, frameOf(Send, large, "k", large), *f)

	f, _, err = p.Parse(rest)
	require.NoError(t, err)
	require.Nil(t, f)
	require.False(t, p.InFrame())
	require.LessOrEqual(t, cap(p.head.text)+cap(p.body)+cap(p.frame.Body), keptBytes)
}

var versions = []Version{V10, V11, V12}

func FuzzParse(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.input, uint8(slices.Index(versions, c.version)), uint8(0))
	}
	for _, c := range refused {
		f.Add(c.input, uint8(2), uint8(2))
	}
	f.Fuzz(func(t *testing.T, input string, version, size uint8) {
		v := versions[int(version)%len(versions)]
		whole, wholeErr := parseAll(v, input, len(input)+1)
		cut, cutErr := parseAll(v, input, int(size)+1)
		require.Equal(t, whole, cut)
		require.Equal(t, wholeErr, cutErr)
	})
}

func BenchmarkParse(b *testing.B) {
	f := frameOf(Send, strings.Repeat("x", 100), "destination", "/queue/orders", "content-type", "text/plain", "receipt", "17")
	wire, p := f.Append(nil, V12), NewParser(testLimits)
	b.ReportAllocs()
	for b.Loop() {
		p.Parse(wire)
	}
}
