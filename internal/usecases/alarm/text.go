package alarm

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// phrase is an English format for fmt. The console's test finds literal arguments of this type, and requires a translation for each.
type phrase string

// Text is a finding with its format and its arguments kept apart, so that it can be shown in another language.
type Text struct {
	Format string `json:"format,omitempty"` // empty for a value
	Args   []Text `json:"args,omitempty"`
	Value  string `json:"value,omitempty"` // an argument, already formatted by its verb
}

// newText formats each argument by its verb. An argument that is a Text is translated with the whole.
func newText(format phrase, args ...any) Text {
	t, rest := Text{Format: string(format), Args: make([]Text, len(args))}, string(format)
	for i, arg := range args {
		var verb string
		verb, rest = nextVerb(rest)
		switch arg := arg.(type) {
		case Text:
			t.Args[i] = arg
		case time.Duration:
			t.Args[i] = durationText(arg)
		default:
			t.Args[i].Value = notify.Line(fmt.Sprintf(verb, arg), maxSummary)
		}
	}
	return t
}

// durationText reads like [time.Duration.String] in English.
func durationText(d time.Duration) Text {
	hours, minutes, seconds := int64(d/time.Hour), int64(d/time.Minute%60), strconv.FormatFloat((d%time.Minute).Seconds(), 'f', -1, 64)
	switch {
	case d >= time.Hour:
		return newText("%dh%dm%ss", hours, minutes, seconds)
	case d >= time.Minute:
		return newText("%dm%ss", minutes, seconds)
	case d >= time.Second:
		return newText("%ss", seconds)
	}
	return Text{Value: d.String()}
}

// NextStep puts a group's name into the commands of an alarm's next step.
func NextStep(text, subjectKind, subject string) string {
	if subjectKind != ofGroup {
		return text
	}
	if subject = names.ShownGroup(subject); strings.ContainsFunc(subject, needsQuotes) {
		subject = "'" + strings.ReplaceAll(subject, "'", `'\''`) + "'"
	}
	return strings.ReplaceAll(text, "GROUP", subject)
}

func needsQuotes(r rune) bool {
	return r >= utf8.RuneSelf || r != '.' && r != '%' && !names.Unescaped(byte(r))
}

// nextVerb returns the first verb of a format with its flags, and the text after it.
func nextVerb(format string) (verb, rest string) {
	for {
		start := strings.IndexByte(format, '%')
		if start < 0 {
			return "", ""
		}
		end := min(len(format)-len(strings.TrimLeft(format[start+1:], "+-# .0123456789"))+1, len(format))
		if verb, format = format[start:end], format[end:]; verb != "%%" {
			return verb, format
		}
	}
}

// In returns the text in a language. Translate maps an English format to one with the same verbs.
func (t Text) In(translate func(format string) string) string {
	if t.Format == "" {
		return t.Value
	}
	args := make([]any, len(t.Args))
	for i, arg := range t.Args {
		args[i] = formatted(arg.In(translate))
	}
	return fmt.Sprintf(translate(t.Format), args...)
}

// formatted is printed unchanged by any verb.
type formatted string

// Format implements fmt.Formatter.
func (s formatted) Format(f fmt.State, _ rune) { fmt.Fprint(f, string(s)) }

// say sets the finding's text and its English summary, unless f is nil.
func (f *finding) say(format phrase, args ...any) {
	if f != nil {
		f.text = newText(format, args...)
		f.summary = notify.Line(f.text.In(func(english string) string { return english }), maxSummary)
	}
}

// orUnknown is an argument of a finding that may be empty.
func orUnknown(value string) any {
	if value == "" {
		return newText("unknown")
	}
	return value
}

var applicationKinds = map[string]phrase{"topic": "topic", "group": "group", "producer": "producer", "subscription": "subscription"}

// applicationKind is the kind of an application as an argument of a finding.
func applicationKind(kind string) Text {
	return Text{Format: string(applicationKinds[kind]), Value: kind}
}
