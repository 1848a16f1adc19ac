package cli

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/daemon"
)

// Escape makes untrusted text safe to print within one line of a terminal. Control characters, Unicode direction marks and invalid UTF-8
// become escapes such as \n, \x1b and \u202e.
func Escape(text string) string { return escape(text, "", goEscape) }

// EscapeLines is [Escape] for text of several lines: line feeds and tabs stay.
func EscapeLines(text string) string { return escape(text, "\n\t", goEscape) }

// escapeJSON replaces the characters that encoding/json leaves to the terminal. The result decodes to the same value.
func escapeJSON(text string) string {
	return escape(text, "\n", func(char string) string { return fmt.Sprintf(`\u%04x`, []rune(char)[0]) })
}

func goEscape(char string) string {
	quoted := strconv.QuoteToASCII(char)
	return quoted[1 : len(quoted)-1]
}

func escape(text, keep string, replacement func(char string) string) string {
	var out strings.Builder
	copied := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		invalid := r == utf8.RuneError && size == 1
		if invalid || controlsTerminal(r) && !strings.ContainsRune(keep, r) {
			out.WriteString(text[copied:i])
			out.WriteString(replacement(text[i : i+size]))
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

func controlsTerminal(r rune) bool {
	return unicode.IsControl(r) || r >= utf8.RuneSelf && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// IsTerminal reports whether a stream of a command is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && daemon.IsTerminal(f)
}

// WriteRaw writes a message's body byte for byte, except to a terminal, which gets the result of [EscapeLines].
func WriteRaw(w io.Writer, body []byte) error {
	if IsTerminal(w) {
		body = []byte(EscapeLines(string(body)))
	}
	_, err := w.Write(body)
	return err
}
