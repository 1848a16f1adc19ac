package alarm

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// State is the stage of an alarm's life cycle.
type State string

// The states of an alarm.
const (
	Pending  State = "pending" // the condition is true, but not yet for long enough
	Firing   State = "firing"
	Resolved State = notify.Resolved
)

// The severities.
const (
	Warning  = "warning"
	Critical = "critical"
)

// Alarm is one kind of problem with one subject, such as a group, a topic or a node.
type Alarm struct {
	ID          string `json:"id" doc:"The same whenever this subject has this kind of alarm"`
	Kind        Kind   `json:"kind"`
	SubjectKind string `json:"subject_kind" enum:"group,shard,node,application,receiver,limit"`
	Subject     string `json:"subject"`
	Topic       string `json:"topic,omitempty" doc:"The topic that is most affected"`
	Owner       string `json:"owner,omitempty"`
	State       State  `json:"state" enum:"pending,firing,resolved"`
	Severity    string `json:"severity" enum:"warning,critical"`

	Value     float64 `json:"value" doc:"When the condition last held"`
	Threshold float64 `json:"threshold"`
	Unit      string  `json:"unit,omitempty"`
	Summary   string  `json:"summary"`
	Finding   Text    `json:"-"` // Summary for translation; empty if an older release raised the alarm
	Meaning   string  `json:"meaning,omitempty"`
	Next      string  `json:"next,omitempty" doc:"What to do"`
	Link      string  `json:"link,omitempty" doc:"Its page in the console"`

	Since         time.Time `json:"since"`
	FiredAt       time.Time `json:"fired_at,omitzero"`
	ResolvedAt    time.Time `json:"resolved_at,omitzero"`
	SilencedUntil time.Time `json:"silenced_until,omitzero"`
	TakenBy       string    `json:"taken_by,omitempty"`
}

// ShownSubject returns the display name of the alarm's subject.
func (a *Alarm) ShownSubject() string { return notify.ShownSubject(a.SubjectKind, a.Subject) }

// key names an alarm.
type key struct {
	kind    Kind
	subject string
}

func (k key) id() string {
	sum := sha256.Sum256([]byte(k.subject))
	return string(k.kind) + "-" + hex.EncodeToString(sum[:8])
}

// tracked is an alarm as it is stored.
type tracked struct {
	Alarm
	Revision uint64    `json:"revision"`        // of the last change worth storing; 0: it has never fired
	Event    int64     `json:"event,omitempty"` // the newest finding.event that it has fired for
	Told     []string  `json:"told,omitempty"`  // the receivers that were notified that the alarm fires; never changed in place
	ToldAt   time.Time `json:"told_at,omitzero"`
	Text     Text      `json:"text,omitzero"`     // stores Alarm.Finding, which the API leaves out
	Version  string    `json:"version,omitempty"` // finding.version
	Lost     bool      `json:"lost,omitempty"`    // its condition has ended by a loss

	Labels map[string]*notify.Labels `json:"labels,omitempty"` // for the Alertmanagers in Told; never changed in place

	users    []string  // finding.users
	misses   int       // samples since the condition was last true
	lastSeen time.Time // when the condition was last true
}

func (a *Alarm) notice(link string) notify.Alarm {
	return notify.Alarm{
		ID: a.ID, SubjectKind: a.SubjectKind, Subject: a.Subject, Topic: a.Topic, Owner: a.Owner, Severity: a.Severity, Summary: a.Summary,
		Value: a.Value, Threshold: a.Threshold, FiredAt: a.FiredAt.UTC(), ResolvedAt: a.ResolvedAt.UTC(), Link: link + "/" + a.ID,
	}
}
