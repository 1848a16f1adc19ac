package definitionscmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// alarmRule is an [alarm.Rule] in which a missing value is the default of the kind, and not 0.
type alarmRule struct {
	Kind       alarm.Kind `json:"kind"`
	Subject    string     `json:"subject,omitempty"`
	Threshold  *float64   `json:"threshold,omitempty"`
	ForSeconds *int       `json:"for_seconds,omitempty"`
	Severity   string     `json:"severity,omitempty"`
	Disabled   bool       `json:"disabled,omitempty"`
}

// exportAlarmRules lists the rules that somebody has set.
func (s *state) exportAlarmRules() (list []alarmRule) {
	for _, r := range s.alarmRules {
		if !r.Default {
			list = append(list, alarmRule{r.Kind, r.Subject, &r.Threshold, &r.ForSeconds, r.Severity, r.Disabled})
		}
	}
	return list
}

func (p *plan) planAlarmRule(given alarmRule) {
	usual := alarm.DefaultRule(given.Kind)
	r, err := alarm.Rule{
		Kind: given.Kind, Subject: given.Subject, Threshold: *cmp.Or(given.Threshold, &usual.Threshold), ForSeconds: *cmp.Or(given.ForSeconds, &usual.ForSeconds),
		Severity: given.Severity, Disabled: given.Disabled,
	}.Checked()
	name := strings.TrimSpace(string(r.Kind) + " " + r.Subject)
	if !p.Accept("alarm-rule", name, err) {
		return
	}
	var differences []string
	at := slices.IndexFunc(p.alarmRules, func(old alarm.Rule) bool { return !old.Default && old.Kind == r.Kind && old.Subject == r.Subject })
	if at >= 0 {
		differences = definitions.Differences(p.alarmRules[at], r)
	}
	p.Change("alarm-rule", name, at >= 0, differences, p.post("/alarm-rules", r))
}
