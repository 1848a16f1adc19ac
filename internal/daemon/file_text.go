package daemon

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// What comes along when text is copied from a web page, or when files are joined.
	oddSpaces  = strings.NewReplacer("\u00a0", " ", "\u3000", " ", "\u200b", "", "\ufeff", "")
	codeFence  = regexp.MustCompile("(?m)^ *```\\w* *$")
	colourCode = regexp.MustCompile(`\x1b\[[\d;]*[mK]`)
	zeroBytes  = regexp.MustCompile(`\x00.?\x00`) // one alone may be a slip in a comment
	// beforeValue matches indentation, key and separator.
	beforeValue = regexp.MustCompile(`(?m)^[\w.\t\p{Zs}\p{Cf}-]*[:=]?[\t\p{Zs}\p{Cf}]*`)
)

// decodeText turns a file into UTF-8 with Unix line ends; every line keeps its number. Bytes of other encodings become
// utf8.RuneError, which does no harm in a comment.
func decodeText(b []byte) (string, error) {
	content := string(b)
	if order := utf16Order(b); order != nil {
		codes := make([]uint16, len(b)/2)
		for i := range codes {
			codes[i] = order.Uint16(b[2*i:])
		}
		content = string(utf16.Decode(codes))
		// Text that a shell has appended could hide in a comment; its last line end gives it away.
		if len(b)%2 != 0 || b[len(b)-1] == '\n' && b[len(b)-2] != 0 && !unicode.Is(unicode.Han, rune(codes[len(codes)-1])) {
			return "", fmt.Errorf("line %d: the file begins as UTF-16 but does not end so: check its end, and save it as UTF-8", lastLine(content))
		}
	}
	content = colourCode.ReplaceAllString(lineEnds.Replace(content), "")
	if at := zeroBytes.FindStringIndex(content); at != nil {
		return "", fmt.Errorf("line %d: has zero bytes, so the file is binary, UTF-32 or partly UTF-16: save it as plain text in UTF-8", lastLine(content[:at[0]]))
	}
	content = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune("\t\n\f", r) {
			return utf8.RuneError
		}
		return r
	}, content)
	return codeFence.ReplaceAllString(beforeValue.ReplaceAllStringFunc(content, oddSpaces.Replace), ""), nil
}

func lastLine(content string) int { return 1 + strings.Count(content, "\n") }

// utf16Order recognizes UTF-16 by its byte order mark or by an ASCII character at the start; nil for anything else.
func utf16Order(b []byte) binary.ByteOrder {
	switch {
	case len(b) < 2:
	case bytes.HasPrefix(b, []byte{0xff, 0xfe}), b[0] != 0 && b[1] == 0:
		return binary.LittleEndian
	case bytes.HasPrefix(b, []byte{0xfe, 0xff}), b[0] == 0 && b[1] != 0:
		return binary.BigEndian
	}
	return nil
}
