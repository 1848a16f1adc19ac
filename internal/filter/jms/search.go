package jms

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// maxWildcardPart is the number of characters between two % of a pattern, if one of them is _. A search has one bit of state for each.
const maxWildcardPart = 256

// places is a set of positions in a part of a pattern.
type places [maxWildcardPart / 64]uint64

func (p *places) add(i int) { p[i/64] |= 1 << (i % 64) }

func (p *places) has(i int) bool { return p[i/64]&(1<<(i%64)) != 0 }

// search finds a part of a pattern in a text. A part with _ uses the shift-and algorithm, which reads each character of the text once.
// Trying each start instead would multiply the lengths of the part and the text.
type search struct {
	literal string   // the part, if it has no _
	length  int      // in characters
	chars   []rune   // sorted and distinct, so anyChar is the first
	fits    []places // where each of chars may stand
}

func newSearch(part []rune) search {
	if !slices.Contains(part, anyChar) {
		return search{literal: string(part)}
	}
	s := search{length: len(part), chars: slices.Compact(slices.Sorted(slices.Values(part)))}
	s.fits = make([]places, len(s.chars))
	for c, char := range s.chars {
		for i, r := range part {
			if r == char || r == anyChar {
				s.fits[c].add(i)
			}
		}
	}
	return s
}

// after returns the text after the first occurrence of the part.
func (s *search) after(text string) (rest string, found bool) {
	if s.chars == nil {
		_, rest, found = strings.Cut(text, s.literal)
		return rest, found
	}
	var matched places // has i if the text read so far ends with the first i+1 characters of the part
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		text = text[size:]
		c, named := slices.BinarySearch(s.chars, r)
		if !named {
			c = 0
		}
		carry := uint64(1)
		for w, word := range matched {
			matched[w], carry = (word<<1|carry)&s.fits[c][w], word>>63
		}
		if matched.has(s.length - 1) {
			return text, true
		}
	}
	return "", false
}
