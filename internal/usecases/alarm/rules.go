package alarm

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

const (
	rules    = records.Table[Rule]("alarm-rules")
	maxRules = 1000
	maxFor   = 24 * 60 * 60
)

// Rule defines when a kind of alarm fires. If several rules match a subject, the most specific rule applies.
type Rule struct {
	Kind       Kind    `json:"kind"`
	Subject    string  `json:"subject,omitempty" doc:"A name, or a prefix that ends with *; empty for all"`
	Threshold  float64 `json:"threshold" minimum:"0" doc:"The condition holds above this value"`
	ForSeconds int     `json:"for_seconds" minimum:"0" maximum:"86400" doc:"How long it must hold"`
	Severity   string  `json:"severity,omitempty" enum:"warning,critical"`
	Disabled   bool    `json:"disabled,omitempty"`
	Default    bool    `json:"default,omitempty" readOnly:"true" doc:"Nobody has set it"`
}

func (r *Rule) key() string { return string(r.Kind) + "/" + r.Subject }

// matches reports whether the subject of a rule or silence covers a name.
func matches(pattern, name string) bool {
	prefix, wild := strings.CutSuffix(pattern, "*")
	return pattern == "" || pattern == name || wild && strings.HasPrefix(name, prefix)
}

// covers reports whether a pattern matches the stored name or the display name of an alarm's subject.
func covers(pattern string, a *Alarm) bool {
	return matches(pattern, a.Subject) || strings.ContainsAny(a.Subject, "|%") && matches(pattern, a.ShownSubject())
}

// StoredSubject returns a subject of this kind of alarm, or a prefix of one, with the stored name of its topic or group.
func (k Kind) StoredSubject(subject string) string {
	switch k.info().SubjectKind {
	case ofGroup:
		return names.StoredGroup(subject)
	case ofApplication, ofLimit:
		return names.StoredKey(subject)
	}
	return subject
}

func checkPattern(pattern string) error {
	if strings.Contains(strings.TrimSuffix(pattern, "*"), "*") {
		return refusal.New(refusal.InvalidParameter, "a subject may have * only at its end")
	}
	return checkText("subject", pattern)
}

// ruleSet is the rules in force.
type ruleSet struct {
	exact    map[key]Rule    // by their subjects as they are written
	prefixes map[Kind][]Rule // the longest first
}

func (s *Service) ruleSet() ruleSet {
	set := ruleSet{map[key]Rule{}, map[Kind][]Rule{}}
	for _, k := range kinds {
		set.exact[key{k.Kind, ""}] = DefaultRule(k.Kind)
	}
	for row := range rules.Ascend(s.records, "") {
		r := row.Value
		r.Subject = r.Kind.StoredSubject(r.Subject) // it may have been stored unconverted
		if _, converted := rules.Get(s.records, r.key()); r.key() == row.Key || !converted {
			set.exact[key{r.Kind, r.Subject}] = r
		}
	}
	for _, r := range set.exact {
		if strings.HasSuffix(r.Subject, "*") {
			set.prefixes[r.Kind] = append(set.prefixes[r.Kind], r)
		}
	}
	for _, list := range set.prefixes {
		slices.SortFunc(list, func(a, b Rule) int { return len(b.Subject) - len(a.Subject) })
	}
	return set
}

func (set ruleSet) of(kind Kind, subject string) Rule {
	if r, ok := set.exact[key{kind, subject}]; ok {
		return r
	}
	for _, r := range set.prefixes[kind] {
		if matches(r.Subject, subject) {
			return r
		}
	}
	return set.exact[key{kind, ""}]
}

// Rules lists all rules by kind and subject, the defaults too.
func (s *Service) Rules(c *broker.Caller) (list []Rule, err error) {
	if err := s.admit(c, admission.View, admission.Alarm.Any()); err != nil {
		return nil, err
	}
	for _, r := range s.ruleSet().exact {
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b Rule) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject)) })
	return list, nil
}

// DefaultRule returns the rule that applies to a kind of alarm until another rule is set.
func DefaultRule(kind Kind) Rule {
	k := kind.info()
	return Rule{Kind: kind, Threshold: k.threshold, ForSeconds: k.forSeconds, Severity: k.severity, Default: true}
}

// Checked validates the rule, and returns it in the form in which it would be stored.
func (r Rule) Checked() (Rule, error) {
	err := cmp.Or(r.Kind.check(), checkPattern(r.Subject))
	r.Subject = r.Kind.StoredSubject(r.Subject)
	r.Severity, r.Default = cmp.Or(r.Severity, r.Kind.info().severity), false
	switch {
	case err != nil:
	case r.Threshold < 0 || math.IsNaN(r.Threshold) || math.IsInf(r.Threshold, 0):
		err = refusal.New(refusal.InvalidParameter, "the threshold is %v: it must be a number from 0 up", r.Threshold)
	case r.Threshold != 0 && r.Kind.info().Unit == "":
		err = refusal.New(refusal.InvalidParameter, "%s either holds or not, so its threshold must be 0", r.Kind)
	case r.ForSeconds < 0 || r.ForSeconds > maxFor:
		err = refusal.New(refusal.InvalidParameter, "a rule can wait 0 to %d seconds, not %d", maxFor, r.ForSeconds)
	case r.Severity != Warning && r.Severity != Critical:
		err = refusal.New(refusal.InvalidParameter, "%.40q is no severity: use warning or critical", r.Severity)
	}
	return r, err
}

// SetRule adds a rule, or replaces the one with its kind and subject. It counts from the next sample.
func (s *Service) SetRule(ctx context.Context, c *broker.Caller, r Rule) error {
	r, err := r.Checked()
	if err := cmp.Or(s.admitScope(c, r.Kind, r.Subject), err); err != nil {
		return err
	}
	if _, exists := rules.Get(s.records, r.key()); !exists && rules.Len(s.records) >= maxRules {
		return tooMany("alarm rules", maxRules)
	}
	change := audit.Change{Action: "set", Kind: "alarm-rule", Name: r.key(), Before: s.ruleSet().of(r.Kind, r.Subject), After: r}
	return s.opts.Broker.Audit.Record(ctx, c, change, rules.Put(r.key(), r))
}

// ResetRule removes what SetRule has set.
func (s *Service) ResetRule(ctx context.Context, c *broker.Caller, kind Kind, subject string) error {
	subject = kind.StoredSubject(subject)
	if err := cmp.Or(s.admitScope(c, kind, subject), kind.check()); err != nil {
		return err
	}
	var deletions []records.Change
	for row := range rules.Ascend(s.records, "") {
		if row.Value.Kind == kind && kind.StoredSubject(row.Value.Subject) == subject {
			deletions = append(deletions, rules.Delete(row.Key))
		}
	}
	if len(deletions) == 0 {
		return refusal.New(refusal.NotFound, "nobody has set a rule of kind %s for the subject %.300q", kind, notify.ShownSubject(kind.info().SubjectKind, subject))
	}
	old := s.ruleSet().exact[key{kind, subject}]
	return s.opts.Broker.Audit.Record(ctx, c, audit.Change{Action: "reset", Kind: "alarm-rule", Name: old.key(), Before: old}, deletions...)
}
