package jms

import (
	"errors"
	"strconv"
	"strings"
)

// lexer reads the tokens of a term on demand. It keeps the first error, after which it finds no more tokens, so the parser needs no check
// after each call.
type lexer struct {
	term string
	at   int
	err  *Error
}

func (l *lexer) fail(at int, format string, args ...any) {
	if l.err == nil {
		l.err = errorAt(l.term, at, format, args...)
	}
	l.at = len(l.term)
}

// next skips white space, and returns the position of the next token.
func (l *lexer) next() int {
	l.run(" \t\r\n")
	return l.at
}

// run consumes bytes as long as they are in the set.
func (l *lexer) run(set string) string {
	start := l.at
	for l.at < len(l.term) && strings.IndexByte(set, l.term[l.at]) >= 0 {
		l.at++
	}
	return l.term[start:l.at]
}

func (l *lexer) sees(token string) bool { return strings.HasPrefix(l.term[l.next():], token) }

func (l *lexer) accept(token string) bool {
	if !l.sees(token) {
		return false
	}
	l.at += len(token)
	return true
}

func (l *lexer) expect(token string) {
	if !l.accept(token) {
		l.unexpected(l.at, strconv.Quote(token))
	}
}

func (l *lexer) unexpected(at int, wanted string) {
	if at == len(l.term) {
		l.fail(at, "expected %s, found the end", wanted)
		return
	}
	l.fail(at, "expected %s, found %.20q", wanted, l.term[at:])
}

// atom reads an atom, with or without quotes. It returns "" if there is none.
func (l *lexer) atom() string {
	if !l.accept("'") {
		return l.run("abcdefghijklmnopqrstuvwxyz_")
	}
	atom, _, closed := strings.Cut(l.term[l.at:], "'")
	if !closed {
		l.fail(l.at-1, "the atom has no closing quote")
		return ""
	}
	l.at += len(atom) + 1
	return atom
}

// text reads a binary such as <<"a">>. The client escapes only the quote and the backslash.
func (l *lexer) text() string {
	start := l.next()
	l.expect("<<")
	l.expect(`"`)
	var text []byte
	for ; l.at < len(l.term); l.at++ {
		switch l.term[l.at] {
		case '"':
			l.at++
			l.expect(">>")
			return string(text)
		case '\\':
			l.at++
			if l.at == len(l.term) || l.term[l.at] != '"' && l.term[l.at] != '\\' {
				l.fail(l.at-1, "a backslash must be followed by a quote or a backslash")
				return ""
			}
		}
		text = append(text, l.term[l.at])
	}
	l.fail(start, "the text has no closing quote")
	return ""
}

const digits = "0123456789"

// number reads an integer or a floating-point number, as Java prints them. It returns NULL if there is none.
func (l *lexer) number() Value {
	start := l.next()
	// The client prints a literal such as 1e999 in this way.
	if l.sees("Infinity") {
		l.fail(start, "the number does not fit into 64 bits")
	}
	l.run("-")
	if l.run(digits) == "" {
		return Value{}
	}
	var value Value
	var err error
	// A full stop without a digit after it ends the term.
	if rest := l.term[l.at:]; len(rest) > 1 && rest[0] == '.' && strings.IndexByte(digits, rest[1]) >= 0 {
		l.at++
		l.run(digits + "eE+-")
		var f float64
		f, err = strconv.ParseFloat(l.term[start:l.at], 64)
		value = Float(f)
	} else {
		var n int64
		n, err = strconv.ParseInt(l.term[start:l.at], 10, 64)
		value = Int(n)
	}
	if errors.Is(err, strconv.ErrRange) {
		l.fail(start, "the number does not fit into 64 bits")
	} else if err != nil {
		l.unexpected(start, "a number")
	}
	return value
}
