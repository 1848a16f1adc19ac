package frame

import (
	"bytes"
	"strings"
)

// The bytes that have an escape, and in the same order what follows the backslash for each.
const (
	escapedBytes  = "\\:\n\r"
	escapeLetters = `\cnr`
)

// appendEscaped appends text, with escapes for the bytes in special, which is a subset of escapedBytes.
func appendEscaped(dst []byte, text, special string) []byte {
	for {
		i := strings.IndexAny(text, special)
		if i < 0 {
			return append(dst, text...)
		}
		dst = append(append(dst, text[:i]...), '\\', escapeLetters[strings.IndexByte(escapedBytes, text[i])])
		text = text[i+1:]
	}
}

// appendUnescaped appends text with its escapes resolved. The result is never longer, so text may lie in the free capacity of dst.
func appendUnescaped(dst, text []byte) ([]byte, error) {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(dst, text...), nil
		}
		if i+1 == len(text) {
			return nil, malformed("a header's name or value ends with a single backslash")
		}
		letter := strings.IndexByte(escapeLetters, text[i+1])
		if letter < 0 {
			return nil, malformed("a header has a backslash before %q, which is no escape", text[i+1:i+2])
		}
		dst = append(append(dst, text[:i]...), escapedBytes[letter])
		text = text[i+2:]
	}
}
