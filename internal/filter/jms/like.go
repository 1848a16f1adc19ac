package jms

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// anyChar stands for the wildcard _ among the characters of a pattern.
const anyChar rune = -1

// pattern is the pattern of a LIKE, split at each %. The first occurrence of a part leaves the most text for the parts after it, so
// matching never goes back.
type pattern struct {
	source, escape string
	prefix, suffix []rune // before the first % and after the last
	open           bool   // whether there is a %
	inner          []search
}

func compilePattern(source, escape string) (*pattern, error) {
	parts := splitPattern(source, escape)
	p := &pattern{source: source, escape: escape, prefix: parts[0], open: len(parts) > 1}
	if !p.open {
		return p, nil
	}
	p.suffix = parts[len(parts)-1]
	for _, part := range parts[1 : len(parts)-1] {
		if len(part) > maxWildcardPart && slices.Contains(part, anyChar) {
			return nil, fmt.Errorf("the pattern has %d characters between two %%, %d are possible if one of them is _", len(part), maxWildcardPart)
		}
		if len(part) > 0 {
			p.inner = append(p.inner, newSearch(part))
		}
	}
	return p, nil
}

// splitPattern returns at least one part. As in RabbitMQ, any character may be escaped, and an escape character at the end escapes nothing.
func splitPattern(source, escape string) [][]rune {
	var parts [][]rune
	var part []rune
	escaped := false
	for i, r := range source {
		switch {
		case escaped:
			part, escaped = append(part, r), false
		case escape != "" && strings.HasPrefix(source[i:], escape) && i+len(escape) < len(source):
			escaped = true
		case r == '%':
			parts, part = append(parts, part), nil
		case r == '_':
			part = append(part, anyChar)
		default:
			part = append(part, r)
		}
	}
	return append(parts, part)
}

func (p *pattern) match(text string) bool {
	for _, want := range p.prefix {
		r, size := utf8.DecodeRuneInString(text)
		if size == 0 || want != anyChar && want != r {
			return false
		}
		text = text[size:]
	}
	for _, want := range slices.Backward(p.suffix) {
		r, size := utf8.DecodeLastRuneInString(text)
		if size == 0 || want != anyChar && want != r {
			return false
		}
		text = text[:len(text)-size]
	}
	for i := range p.inner {
		rest, found := p.inner[i].after(text)
		if !found {
			return false
		}
		text = rest
	}
	return p.open || text == ""
}
