package console

import (
	"cmp"
	"strconv"

	"github.com/metaqio/metaq/internal/operations/alarm"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var units = map[string]phrase{"messages": "Messages", "seconds": "Seconds", "per second": "Messages per second", "percent": "Percent", "bytes": "Bytes"}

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
	t := v.table("Kind", "Subject", "Severity", "Threshold", "Fires after", "Actions")
	own := v.ownScope()
	for _, r := range paged(v, t, "page", pageRows, list) {
		severity, reset := ui.Cell{Text: v.named(severities, r.Severity), Tone: alarmTone(&alarm.Alarm{Severity: r.Severity})}, ui.Link{}
		if r.Disabled {
			severity = v.badge(ui.Neutral, "Disabled")
		}
		if !r.Default {
			reset = v.scopedButton("", "Reset rule", at("alarms", "rules", "reset"), r.Kind, r.Subject)
		}
		t.Add(text(v.named(alarmKinds, string(r.Kind))), text(cmp.Or(r.Subject, v.T("All"))), severity, figure(v.quantity(r.Threshold, unitOf(r.Kind))),
			figure(v.duration(float64(r.ForSeconds))), buttons(reset, v.scopedButton("", "Edit", at("alarms", "rules", "edit"), r.Kind, cmp.Or(r.Subject, own))))
	}
	return v.alarmsPage().Add(panel(t)), nil
}

func (v *view) editRule() (*action, error) {
	list, err := v.Alarms.Rules(v.caller)
	r := alarm.Rule{
		Kind: alarm.Kind(v.param("kind")), Subject: v.param("subject"), Threshold: v.decimal("threshold"), ForSeconds: int(v.whole("for")),
		Severity: v.param("severity"), Disabled: v.on("disabled"),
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
		fields = append(fields, v.field("Threshold", "threshold", strconv.FormatFloat(old.Threshold, 'f', -1, 64)).Needed().Hinting(v.named(units, unit)))
	}
	return &action{
		title: v.T("Change rule"), subject: v.named(alarmKinds, string(r.Kind)), back: at("alarms", "rules"),
		effect: v.T("Sets when this alarm fires for the subject. Of several rules, the most specific one counts."), undo: v.T("Reset the rule."),
		fields: append(fields, v.numberField("Fires after", "for", int64(old.ForSeconds)).Hinting(v.T("Seconds")),
			v.choice("Severity", "severity", old.Severity, v.options(severities, alarm.Warning, alarm.Critical)...), v.toggle("Disabled", "disabled", old.Disabled)),
		do: func() error { return v.Alarms.SetRule(v.ctx, v.caller, r) },
	}, nil
}

func (v *view) resetRule() (*action, error) {
	kind, subject := v.param("kind"), v.param("subject")
	return &action{
		title: v.T("Reset rule"), subject: v.named(alarmKinds, kind) + " " + subject, back: at("alarms", "rules"),
		effect: v.T("Removes this rule. A more general one, or the default, counts again."), undo: v.T("Enter the old values again. The history shows them."),
		do: func() error { return v.Alarms.ResetRule(v.ctx, v.caller, alarm.Kind(kind), subject) },
	}, nil
}
