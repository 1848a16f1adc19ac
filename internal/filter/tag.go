package filter

import (
	"unicode"
	"unicode/utf8"
)

// Nameable reports whether a tag expression can select a tag. It cannot if the tag is "*", contains "||", or begins or ends with a blank or
// a control character, which clients cut off. A message without a tag needs no name.
func Nameable(tag []byte) bool {
	if len(tag) == 0 {
		return true
	}
	for i := 1; i < len(tag); i++ {
		if tag[i] == '|' && tag[i-1] == '|' {
			return false
		}
	}
	return !isBlank(rune(tag[0])) && !isBlank(rune(tag[len(tag)-1])) && string(tag) != "*"
}

// isBlank is what Java's String.trim cuts off.
func isBlank(r rune) bool { return r <= ' ' }

// Ambiguous reports whether a tag could be taken for several tags or for another one. That is every tag that is not [Nameable], and every tag
// with a blank or a control character inside it.
func Ambiguous(tag []byte) bool {
	for i, c := range tag {
		if c <= ' ' || c == '|' && i > 0 && tag[i-1] == '|' {
			return true
		}
		if c >= utf8.RuneSelf && utf8.RuneStart(c) {
			if r, _ := utf8.DecodeRune(tag[i:]); unicode.IsSpace(r) {
				return true
			}
		}
	}
	return string(tag) == "*"
}
