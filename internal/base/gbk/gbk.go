package gbk

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/encoding/simplifiedchinese"
)

// Decode converts GBK to UTF-8. Bytes that are not GBK become U+FFFD.
func Decode(b []byte) []byte {
	text, _ := simplifiedchinese.GBK.NewDecoder().Bytes(b) // it replaces what it cannot decode, and does not fail
	return text
}

// Text converts bytes to UTF-8 if they are not UTF-8 and look like GBK text. If cut is set, they may end within a character.
//
// Many byte pairs are valid GBK by chance, such as a Latin-1 letter before an ASCII one. So at least half of the pairs have to be in GB 2312, the part of
// GBK with the common characters.
func Text(b []byte, cut bool) (text []byte, ok bool) {
	if utf8.Valid(b) {
		return nil, false
	}
	pairs, common := 0, 0
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case c < ' ' && c != '\t' && c != '\n' && c != '\r', c == 0x7F:
			return nil, false
		case c <= 0x80: // 0x80 is the euro sign
		case i+1 < len(b):
			i++
			pairs++
			if c >= 0xA1 && c <= 0xF7 && b[i] >= 0xA1 {
				common++
			}
		case cut:
			b = b[:i]
		default:
			return nil, false
		}
	}
	if pairs == 0 || 2*common < pairs {
		return nil, false
	}
	if text = Decode(b); bytes.ContainsRune(text, utf8.RuneError) {
		return nil, false
	}
	return text, true
}
