package outboxsql

import (
	"strconv"
	"strings"
)

// The maximum lengths of the columns "id" (the message ID) and "problem" (the last send error). Longer values are truncated, which is safe
// because these columns are only informational; the complete message is in the column "data".
const (
	maxIDLength        = 255
	maxErrorTextLength = 1000
)

// truncate shortens a text to at most limit characters.
func truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	runes := []rune(text)
	return string(runes[:min(len(runes), limit)])
}

// toValidUTF8 removes NUL bytes and replaces invalid UTF-8, so that any database with a Unicode character set accepts the text.
func toValidUTF8(text string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", ""), "?")
}

// toASCII replaces NUL and non-ASCII characters with Go escapes, so that the text fits any character set.
func toASCII(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return r == 0 || r > '~' }) {
		return text
	}
	quoted := strconv.QuoteToASCII(text)
	return quoted[1 : len(quoted)-1]
}
