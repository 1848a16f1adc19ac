package jms

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/filter/sql"
)

// Selector is a compiled selector. Immutable.
type Selector struct {
	root   *node
	weight int
}

// Lookup returns the value of a header, or the zero [Value] if the message lacks it. Names are case-sensitive.
type Lookup func(name string) Value

// Compile reads a selector that is written as an Erlang term, with its final full stop. Errors are of type [*Error].
func Compile(term string) (*Selector, error) {
	if len(term) > sql.MaxLength {
		return nil, errorAt(term, sql.MaxLength, "the selector has %d bytes, %d are possible", len(term), sql.MaxLength)
	}
	for at, r := range term {
		if r == utf8.RuneError && !strings.HasPrefix(term[at:], string(utf8.RuneError)) {
			return nil, errorAt(term, at, "the selector is not UTF-8")
		}
	}
	p := parser{lexer: lexer{term: term}}
	root := p.selector()
	if p.err != nil {
		return nil, p.err
	}
	return &Selector{root: root, weight: p.names}, nil
}

// Match reports whether the selector is TRUE of a message with these headers. It keeps no value after it has returned.
func (s *Selector) Match(header Lookup) bool { return s.root.eval(header).is(true) }

// Weight returns the maximum number of times that one Match looks up a header.
func (s *Selector) Weight() int { return s.weight }

// String returns the selector as SQL. Parentheses show how arithmetic is grouped.
func (s *Selector) String() string {
	var b strings.Builder
	s.root.format(&b, 0)
	return b.String()
}

// Error tells what is wrong with a term, and where.
type Error struct {
	Position int // in characters of the term, from 1
	Why      string
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("character %d: %s", e.Position, e.Why) }

// errorAt makes an error for a byte of the term.
func errorAt(term string, at int, format string, args ...any) *Error {
	return &Error{Position: 1 + utf8.RuneCountInString(term[:at]), Why: fmt.Sprintf(format, args...)}
}
