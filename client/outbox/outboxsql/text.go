package outboxsql

import (
	"strconv"
	"strings"
)

// Maximum lengths of the columns id and problem, which are for human readers. The message itself is in the column data.
const (
	longestID      = 255
	longestProblem = 1000
)

// short truncates a text to a number of characters.
func short(text string, most int) string {
	if len(text) <= most {
		return text
	}
	runes := []rune(text)
	return string(runes[:min(len(runes), most)])
}

// valid makes a text one that any database takes which knows Unicode.
func valid(text string) string { return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", ""), "?") }

// ascii makes a text one that fits any character set, with Go's escapes.
func ascii(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r == 0 || r > '~' }) {
		return text
	}
	quoted := strconv.QuoteToASCII(text)
	return quoted[1 : len(quoted)-1]
}
