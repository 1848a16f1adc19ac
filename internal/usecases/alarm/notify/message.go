package notify

import (
	"fmt"
	"strings"
	"time"
	"unicode"
)

// Resolved is the state of alarms that have ended.
const Resolved = "resolved"

// Message is a notification about one or more alarms of the same kind and state. Its JSON is the body of a webhook.
type Message struct {
	Cluster string  `json:"cluster"`
	Kind    string  `json:"kind"`
	State   string  `json:"state"`
	Meaning string  `json:"meaning"`
	Next    string  `json:"next"`
	Link    string  `json:"link"` // the URL of the list of alarms
	Alarms  []Alarm `json:"alarms"`

	Environment string `json:"environment,omitempty"` // the name of the environment, if one is set
	Restored    bool   `json:"restored,omitempty"`    // the cluster is a restored copy, and the original may still run

	Words *Words `json:"-"` // nil: English
}

// Words are the translated fixed texts of a human-readable message.
type Words struct {
	Kind, State, Restored, Next, Was string
	AndMore, More                    string // format strings
}

func (m *Message) words() Words {
	if m.Words != nil {
		return *m.Words
	}
	return Words{Kind: m.Kind, State: strings.ToUpper(m.State), Restored: ", restored copy", Next: "Next: ", Was: "It was: ", AndMore: " and %d more", More: "%d more: %s"}
}

// Alarm is an alarm in a message. A receiver can detect duplicates by ID, FiredAt and the message's State.
type Alarm struct {
	ID          string    `json:"id"`
	SubjectKind string    `json:"subject_kind"`
	Subject     string    `json:"subject"`
	Topic       string    `json:"topic,omitempty"`
	Owner       string    `json:"owner,omitempty"`
	Severity    string    `json:"severity"`
	Summary     string    `json:"summary"`
	Value       float64   `json:"value"`
	Threshold   float64   `json:"threshold"`
	FiredAt     time.Time `json:"fired_at"`
	ResolvedAt  time.Time `json:"resolved_at,omitzero"`
	Link        string    `json:"link"`
	Labels      *Labels   `json:"-"` // for Alertmanager; nil stands for the current values
}

// Labels are the labels of an alert whose values can change while the alarm fires. Alertmanager would take other values for another alert.
type Labels struct {
	Environment string `json:"environment,omitempty"`
	Severity    string `json:"severity"`
	Owner       string `json:"owner,omitempty"`
}

// Line sanitizes untrusted text to one line of printable UTF-8, truncated after limit bytes.
func Line(text string, limit int) string {
	plain := 0
	for plain < len(text) && ' ' <= text[plain] && text[plain] <= '~' {
		plain++
	}
	text = text[:plain] + strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text[plain:])
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return text
}

func (m *Message) title() string {
	words, about := m.words(), ShownSubject(m.Alarms[0].SubjectKind, m.Alarms[0].Subject)
	if m.Words == nil {
		about = m.Alarms[0].SubjectKind + " " + about
	}
	if more := len(m.Alarms) - 1; more > 0 {
		about += fmt.Sprintf(words.AndMore, more)
	}
	origin := strings.TrimSpace(m.Environment + " " + m.Cluster)
	if m.Restored {
		origin += words.Restored
	}
	return Line(fmt.Sprintf("[MetaQ %s] %s %s: %s", origin, words.State, words.Kind, about), 250)
}

// text renders the message for people, with as many alarms as fit into limit bytes. escape neutralizes the channel's markup.
func (m *Message) text(limit int, escape func(string) string) string {
	words := m.words()
	advice, prefix := "\n"+m.Meaning+"\n"+words.Next+m.Next+"\n", ""
	if m.State == Resolved {
		advice, prefix = "", words.Was
	}
	rest := func(n int) string { return "\n" + fmt.Sprintf(words.More, n, m.Link) + "\n" }
	limit -= len(advice) + len(rest(len(m.Alarms)))
	var b strings.Builder
	b.WriteString(escape(m.title()) + "\n")
	for i, a := range m.Alarms {
		entry := "\n" + prefix + escape(a.Summary) + "\n" + a.Link + "\n"
		if b.Len()+len(entry) > limit {
			b.WriteString(rest(len(m.Alarms) - i))
			break
		}
		b.WriteString(entry)
	}
	return b.String() + advice
}
