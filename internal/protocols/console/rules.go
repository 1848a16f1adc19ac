package console

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

var unitNames = map[string]kit.Phrase{"messages": "Messages", "seconds": "Seconds", "per second": "Messages per second", "percent": "Percent", "bytes": "Bytes"}

func unitOf(kind alarm.Kind) string {
	for _, k := range alarm.Kinds() {
		if k.Kind == kind {
			return k.Unit
		}
	}
	return ""
}

func (v *view) rules() (*ui.Page, error) {
	list, err := v.Alarms.Rules(v.caller)
	if err != nil {
		return nil, err
	}
	t := v.Table("Kind", "Subject", "Severity", "Threshold", "Fires after", "Actions")
	own := v.ownScope()
	defaults := slices.DeleteFunc(slices.Clone(list), func(r alarm.Rule) bool { return !r.Default }) // they fill a page, so they come last
	list = slices.DeleteFunc(list, func(r alarm.Rule) bool { return r.Default })
	for _, k := range alarm.Kinds() { // those of groups come first
		if i := slices.IndexFunc(defaults, func(r alarm.Rule) bool { return r.Kind == k.Kind }); i >= 0 {
			list = append(list, defaults[i])
		}
	}
	for _, r := range kit.Paged(v.Kit, t, "page", kit.PageRows, list) {
		severity, reset := ui.Cell{Text: v.Named(severities, r.Severity), Tone: alarmTone(&alarm.Alarm{Severity: r.Severity})}, ui.Link{}
		if r.Disabled {
			severity = v.Badge(ui.Neutral, "Disabled")
		}
		if !r.Default {
			reset = v.scopedButton("", "Reset rule", at("alarms", "rules", "reset"), r.Kind, r.Subject)
		}
		t.Add(kit.Text(v.Named(alarmKinds, string(r.Kind))), v.scope(r.Kind, r.Subject), severity, kit.Figure(v.quantity(r.Threshold, unitOf(r.Kind))),
			kit.Figure(v.Duration(float64(r.ForSeconds))), kit.Buttons(reset, v.scopedButton("", "Edit", at("alarms", "rules", "edit"), r.Kind, cmp.Or(r.Subject, own))))
	}
	return v.alarmsPage().Add(kit.Panel(t)), nil
}

func (v *view) editRule() (*action, error) {
	list, err := v.Alarms.Rules(v.caller)
	kind := alarm.Kind(v.Param("kind"))
	r := alarm.Rule{
		Kind: kind, Subject: kind.StoredSubject(v.Param("subject")), Threshold: v.Decimal("threshold"), ForSeconds: int(v.IntOrZero("for")),
		Severity: v.Param("severity"), Disabled: v.On("disabled"),
	}
	var old alarm.Rule
	for _, known := range list { // that for all subjects comes first
		if known.Kind == r.Kind && (known.Subject == "" || known.Subject == r.Subject) {
			old = known
		}
	}
	if old.Kind == "" {
		return nil, cmp.Or(err, errorOf(v.notFound()))
	}
	fields := []ui.Field{v.subjectField()}
	if unit := unitOf(r.Kind); unit != "" {
		fields = append(fields, v.Field("Threshold", "threshold", strconv.FormatFloat(old.Threshold, 'f', -1, 64)).Needed().WithHint(v.Named(unitNames, unit)))
	}
	return &action{
		title: v.T("Change rule"), subject: v.Named(alarmKinds, string(r.Kind)), back: at("alarms", "rules"),
		effect: v.T("Sets when this alarm fires for the subject. Of several rules, the most specific one counts."), undo: v.T("Reset the rule."),
		fields: append(fields, v.NumberField("Fires after", "for", int64(old.ForSeconds)).WithHint(v.T("Seconds")),
			v.Choice("Severity", "severity", old.Severity, v.NamedOptions(severities, alarm.Warning, alarm.Critical)...), v.Toggle("Disabled", "disabled", old.Disabled)),
		do: func() error { return v.Alarms.SetRule(v.ctx, v.caller, r) },
	}, nil
}

func (v *view) resetRule() (*action, error) {
	kind, subject := v.Param("kind"), v.Param("subject")
	return &action{
		title: v.T("Reset rule"), subject: v.Named(alarmKinds, kind) + " " + shownScope(alarm.Kind(kind), subject), back: at("alarms", "rules"),
		effect: v.T("Removes this rule. A more general one, or the default, counts again."), undo: v.T("Enter the old values again. The history shows them."),
		do: func() error { return v.Alarms.ResetRule(v.ctx, v.caller, alarm.Kind(kind), subject) },
	}, nil
}
