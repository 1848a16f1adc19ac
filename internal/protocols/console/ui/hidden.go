package ui

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// invisible has the characters without a shape that are neither controls nor direction marks. Joiners are left out, because emoji and
// several scripts need them.
var invisible = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x00ad, Hi: 0x00ad, Stride: 1}, {Lo: 0x200b, Hi: 0x200b, Stride: 1}, {Lo: 0x2028, Hi: 0x2029, Stride: 1}, {Lo: 0x2060, Hi: 0x206f, Stride: 1},
	{Lo: 0xfeff, Hi: 0xfeff, Stride: 1}, {Lo: 0xfff9, Hi: 0xfffb, Stride: 1},
}, LatinOffset: 1}

// hidden reports whether a character changes how text looks, or tells two texts apart, without being seen.
func hidden(r rune) bool {
	if r < utf8.RuneSelf {
		return r == 0x7f || r < ' ' && r != '\t' && r != '\n' && r != '\r'
	}
	return unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, invisible)
}

// How a hidden character is shown: as an element, which typed text cannot imitate, or as text where HTML allows no element.
const (
	markerFormat = "<mark>U+%04X</mark>"
	markerBytes  = len("<mark>U+0000</mark>")
	plainFormat  = "[U+%04X]"
)

// reveal replaces the hidden characters in the text of a rendered page by their code points. The values of inputs stay as they are, because a
// form submits them again; see [Field.HiddenCharacters]. The templates have escaped every "<" and ">" that is not markup.
func reveal(page []byte) []byte {
	var out []byte
	copied, format, keep := 0, markerFormat, false
	for i := 0; i < len(page); {
		r, size := utf8.DecodeRune(page[i:])
		switch {
		case r == '<':
			size = max(bytes.IndexByte(page[i:], '>'), 0) + 1
			format, keep = markerFormat, bytes.HasPrefix(page[i:], []byte("<textarea"))
			if bytes.HasPrefix(page[i:], []byte("<title")) || bytes.HasPrefix(page[i:], []byte("<option")) {
				format = plainFormat
			}
		case !keep && hidden(r):
			out, copied = fmt.Appendf(append(out, page[copied:i]...), format, r), i+size
		}
		i += size
	}
	if out == nil {
		return page
	}
	return append(out, page[copied:]...)
}

// HiddenCharacters returns the value of a field if it has hidden characters, so that the page can show them below the input.
func (f Field) HiddenCharacters() string {
	if f.Type == "password" || !strings.ContainsFunc(f.Value, hidden) {
		return ""
	}
	return f.Value
}
