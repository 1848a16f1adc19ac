package failure

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/metaqio/metaq/message"
)

// A client that cannot add fields to its requests sends a report as a message to its group's retry topic, just before it gives the failed message
// back. The report has these properties, and message.PropertyError.
const (
	PropertyID    = "METAQ_FAILED_ID"   // the unique key of the failed message
	PropertyAfter = "METAQ_RETRY_AFTER" // Report.After
)

// Lengths in bytes.
const (
	MaxError = 512
	maxKind  = 128
)

// GiveUp is the [Report.After] that asks for a dead letter.
const GiveUp = -1

// Report describes one failed attempt to consume a message. The zero value means that there is no report.
type Report struct {
	Error string // "CLASS: TEXT", or any text
	After int64  // ms until the next attempt; 0: the usual pause; negative: never
}

// Clean makes an error text one line of valid UTF-8 within [MaxError].
func Clean(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, cut(text, 2*MaxError))
	return strings.TrimSpace(cut(text, MaxError))
}

func cut(text string, limit int) string { return strings.ToValidUTF8(text[:min(len(text), limit)], "") }

var wordWithDigit = regexp.MustCompile(`[\w.-]*\d[\w.-]*`)

// Kind returns a key that groups errors with the same cause: the text before the first colon, which is the class of a Java exception. In a
// sentence, words with digits are replaced, because they are usually IDs.
func Kind(text string) string {
	kind, _, _ := strings.Cut(text, ": ")
	if strings.ContainsFunc(kind, func(r rune) bool { return r == ' ' || r > unicode.MaxASCII }) {
		kind = wordWithDigit.ReplaceAllString(kind, "#")
	}
	return cut(kind, maxKind)
}

// Annotate returns the properties with the error text set, replacing an earlier one. An empty text leaves the properties unchanged.
func Annotate(props []byte, text string) []byte {
	if text = Clean(text); text == "" {
		return props
	}
	props = message.AppendWithout(nil, props, message.PropertyError, message.PropertyErrorKind)
	return message.AppendProperty(message.AppendProperty(props, message.PropertyError, text), message.PropertyErrorKind, Kind(text))
}
