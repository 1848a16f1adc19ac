package alarm

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	silences       = records.Table[Silence]("alarm-silences")
	maxSilences    = 500
	maxSilenceDays = 90
)

// Silence suppresses the notifications of matching alarms. Alarms that still fire when the silence ends are announced then.
type Silence struct {
	ID      string    `json:"id,omitempty" readOnly:"true"`
	Kind    Kind      `json:"kind,omitempty" doc:"Empty for all"`
	Subject string    `json:"subject,omitempty" doc:"A name, or a prefix that ends with *; empty for all"`
	Until   time.Time `json:"until"`
	Reason  string    `json:"reason,omitempty"`
	By      string    `json:"by,omitempty" readOnly:"true"`
}

func (s *Service) activeSilences() (list []Silence) {
	now := time.Now()
	for row := range silences.Ascend(s.records, "") {
		if row.Value.Until.After(now) {
			list = append(list, row.Value)
		}
	}
	return list
}

// silencedUntil is zero for an alarm that no silence covers.
func silencedUntil(list []Silence, a *Alarm) (until time.Time) {
	for i := range list {
		if q := &list[i]; (q.Kind == "" || q.Kind == a.Kind) && covers(q.Subject, a) && q.Until.After(until) {
			until = q.Until
		}
	}
	return until
}

// Silences lists the silences that have not ended, by ID.
func (s *Service) Silences(c *broker.Caller) ([]Silence, error) {
	if err := s.admit(c, admission.View, admission.Alarm.Any()); err != nil {
		return nil, err
	}
	return s.activeSilences(), nil
}

// MayHandle reports whether a caller may set and remove the rules and silences for a kind and a subject.
func (s *Service) MayHandle(c *broker.Caller, kind Kind, subject string) bool {
	return s.admitScope(c, kind, subject) == nil
}

// Silence adds a silence, and returns it with ID and By.
func (s *Service) Silence(ctx context.Context, c *broker.Caller, q Silence) (Silence, error) {
	q.Subject = q.Kind.StoredSubject(q.Subject)
	if err := cmp.Or(s.admitScope(c, q.Kind, q.Subject), checkPattern(q.Subject), checkText("reason", q.Reason)); err != nil {
		return q, err
	}
	if err := q.Kind.check(); q.Kind != "" && err != nil {
		return q, err
	}
	now := time.Now()
	if !q.Until.After(now) || q.Until.Sub(now) > maxSilenceDays*24*time.Hour {
		return q, refusal.New(refusal.InvalidParameter, "a silence must end within the next %d days; for longer, disable the rule", maxSilenceDays)
	}
	if len(s.activeSilences()) >= maxSilences {
		return q, tooMany("silences", maxSilences)
	}
	q.ID, q.By, q.Until = strings.ToLower(rand.Text()[:12]), callerName(c), q.Until.UTC()
	changes := []records.Change{silences.Put(q.ID, q)}
	for row := range silences.Ascend(s.records, "") {
		if !row.Value.Until.After(now) {
			changes = append(changes, silences.Delete(row.Key))
		}
	}
	return q, s.opts.Broker.Audit.Record(ctx, c, audit.Change{Action: "create", Kind: "silence", Name: q.ID, After: q}, changes...)
}

// Unsilence ends a silence early.
func (s *Service) Unsilence(ctx context.Context, c *broker.Caller, id string) error {
	row, ok := silences.Get(s.records, id)
	if err := s.admitScope(c, row.Value.Kind, row.Value.Subject); err != nil {
		return err
	}
	if !ok {
		return refusal.New(refusal.NotFound, "there is no silence %.100q", id)
	}
	return s.opts.Broker.Audit.Record(ctx, c, audit.Change{Action: "delete", Kind: "silence", Name: id, Before: row.Value}, silences.Delete(id))
}
