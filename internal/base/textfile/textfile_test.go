package textfile

import (
	"bufio"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, c := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, c)
	}
	return string(b)
}

// savedForms returns a text as various programs save it.
func savedForms(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain": text, "mark": "\ufeff" + text, "two marks": "\ufeff\ufeff" + text, "CRLF": crlf, "CR": strings.ReplaceAll(text, "\n", "\r"),
		"CRCRLF":    strings.ReplaceAll(text, "\n", "\r\r\n"),
		"UTF-16 LE": inUTF16(binary.LittleEndian, "\ufeff"+crlf), "UTF-16 BE": inUTF16(binary.BigEndian, "\ufeff"+text),
		"UTF-16 LE without mark": inUTF16(binary.LittleEndian, text), "UTF-16 BE without mark": inUTF16(binary.BigEndian, crlf),
	}
}

func TestSavedFormsGiveTheSameText(t *testing.T) {
	for _, text := range []string{"a=1\n\nb=上😀 \n", "订单 1\n订单 2\n", "no line end", "ab\n上"} {
		for form, content := range savedForms(text) {
			got, err := Decode([]byte(content))
			require.NoError(t, err, form)
			require.Equal(t, text, got, form)
		}
	}
}

func TestAStreamMayArriveByteByByte(t *testing.T) {
	for form, content := range savedForms("first\nsecond 😀\n") {
		got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
		require.NoError(t, err, form)
		require.Equal(t, "first\nsecond 😀\n", string(got), form)
	}
}

func TestOtherBytesPassUnchanged(t *testing.T) {
	for _, content := range []string{"", "x", "\n", "\xb6\xa9\xb5\xa5\n", "a\x00b\n", "a\rb\nc\n", "a \ufeff b\n"} {
		got, err := io.ReadAll(NewReader(strings.NewReader(content)))
		require.NoError(t, err)
		require.Equal(t, content, string(got))
	}
}

func TestALineIsReturnedBeforeTheNextArrives(t *testing.T) {
	r, w := io.Pipe()
	defer w.Close()
	lines := bufio.NewReader(NewReader(r))
	for _, line := range []string{"a\n", "\n", "longer\n"} {
		go io.WriteString(w, line)
		got, err := lines.ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, line, got)
	}
}

func TestMixedEncodingsAreRefused(t *testing.T) {
	first := inUTF16(binary.LittleEndian, "\ufeffa=1\n")
	for content, want := range map[string]string{
		first + "b=2\n":      "line 2: the file begins as UTF-16 but does not end so",
		first + "b=22\n":     "line 2: the file begins as UTF-16 but does not end so",
		first + "\x00\xd8":   "line 2: the file begins as UTF-16, but has a character that is not",
		"a=1\n" + first:      "line 2: has zero bytes",
		"a=1\n" + first[2:]:  "line 2: has zero bytes",
		"\xff\xfe\x00\x00a ": "UTF-32",
	} {
		_, err := Decode([]byte(content))
		require.ErrorContains(t, err, want, "%q", content)
	}
}

func TestSecret(t *testing.T) {
	for _, text := range []string{"s3cr ét", "s3cr ét\n", "\n  s3cr ét \n\n"} {
		for form, content := range savedForms(text) {
			got, err := Secret([]byte(content))
			require.NoError(t, err, form)
			require.Equal(t, "s3cr ét", got, form)
		}
	}
	for content, want := range map[string]string{
		"": "is empty", "\ufeff \r\n": "is empty", "\xff\xfe": "is empty", "# comment\nhunter2\n": "has several", "hunter2\xe9": "not UTF-8",
		"hunter2\u200b": "invisible", "hunter2\x1a": "invisible",
	} {
		_, err := Secret([]byte(content))
		require.ErrorContains(t, err, want, "%q", content)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "secret")
	_, err := ReadSecret(name)
	require.ErrorIs(t, err, os.ErrNotExist)

	require.NoError(t, os.WriteFile(name, []byte("\ufeff p\xe9 \r\n\r\n"), 0o600))
	password, err := ReadPassword(name)
	require.NoError(t, err)
	require.Equal(t, " p\xe9 ", password)
	_, err = ReadSecret(name)
	require.ErrorContains(t, err, name+": the secret has")

	require.NoError(t, os.WriteFile(name, make([]byte, MaxBytes+1), 0o600))
	_, err = ReadFile(name)
	require.ErrorContains(t, err, "more than 1048576 bytes")
}

func FuzzDecode(f *testing.F) {
	for _, content := range savedForms("a=1\nb=😀\n") {
		f.Add(content)
	}
	f.Fuzz(func(t *testing.T, content string) {
		text, err := Decode([]byte(content))
		require.NotContains(t, text, "\r")
		if utf8.ValidString(content) && !strings.ContainsAny(content, "\x00\r\ufeff") {
			require.NoError(t, err)
			require.Equal(t, content, text)
		}
	})
}
