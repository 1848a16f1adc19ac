package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/alarm"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/message"
)

var (
	alarmKinds = map[string]phrase{
		"dead-letters": "New dead letters", "lag": "High lag", "lag-age": "Messages wait too long", "retry-rate": "Many retries", "no-consumer": "No consumer",
		"unequal-subscriptions": "Unequal subscriptions", "offset-jump": "Offset jumped", "late-timers": "Delayed messages are late",
		"old-transactions": "Old transactions", "refused-sends": "Sends are refused", "no-leader": "No leader", "disk": "Disk fills up", "disk-full": "Disk full",
		"slow-sync": "Slow syncs", "damage": "Damaged data", "clock-step": "Clock jumped", "node-down": "Node down", "replica-failed": "Replica failed",
		"replica-behind": "Replica behind", "certificate": "Certificate ends", "access-denied": "Access is denied",
		"new-subscription": "New subscription", "shared-producer-group": "Shared producer group",
		"review-pending": "Waits for a reviewer", "application-decided": "Application decided", "declaration-exceeded": "Declaration exceeded",
		"expiry": "About to expire", "receiver-failing": "Notifications fail", "import-stalled": "Import stalled",
		"breaker": "Most deliveries fail", "slowed": "Slowed by a limit", "degraded": "Node is degraded",
	}
	alarmStates = map[string]phrase{"firing": "Firing", "pending": "Pending", "resolved": "Resolved"}
	severities  = map[string]phrase{alarm.Warning: "Warning", alarm.Critical: "Critical"}
)

func (v *view) alarmTitle(a *alarm.Alarm) string {
	return v.named(alarmKinds, string(a.Kind)) + " · " + a.Subject
}

func alarmTone(a *alarm.Alarm) ui.Tone {
	switch {
	case a.State == alarm.Resolved:
		return ui.Good
	case a.State == alarm.Pending || !a.SilencedUntil.IsZero():
		return ui.Neutral
	case a.Severity == alarm.Critical:
		return ui.Bad
	}
	return ui.Warn
}

func (v *view) alarmState(a *alarm.Alarm) ui.Cell {
	c := ui.Cell{Text: v.named(alarmStates, string(a.State)) + " · " + v.named(severities, a.Severity), Tone: alarmTone(a)}
	if !a.SilencedUntil.IsZero() {
		c.Note = v.T("Silenced until %s", stamp(a.SilencedUntil))
	}
	return c
}

// meaning and remedy are the server's English texts, or their translations by kind.
func (v *view) meaning(a *alarm.Alarm) string {
	return v.lookup("alarm/"+string(a.Kind)+"/meaning", a.Meaning)
}

func (v *view) remedy(a *alarm.Alarm) string {
	return v.lookup("alarm/"+string(a.Kind)+"/next", a.Next)
}

// finding is the alarm's summary in the reader's language. Error messages that it quotes stay in English.
func (v *view) finding(a *alarm.Alarm) string {
	if v.language == english || a.Finding.Format == "" {
		return a.Summary
	}
	return a.Finding.In(func(format string) string { return v.lookup(format, format) })
}

// quantity writes the value or the threshold of an alarm.
func (v *view) quantity(x float64, unit string) string {
	switch unit {
	case "":
		return ""
	case "seconds":
		return v.duration(x)
	case "per second":
		return rate(x)
	case "percent":
		return percent(x / 100)
	case "bytes":
		return size(x)
	}
	return amount(x)
}

func (v *view) alarmsPage() *ui.Page {
	p := v.livePage("Alarms", "What is wrong, why, and what to do.")
	p.Tabs = []ui.Link{
		v.tab("Alarms", at("alarms")), v.tab("Silences", at("alarms", "silences")), v.tab("Rules", at("alarms", "rules")), v.tab("Receivers", at("alarms", "receivers")),
	}
	return p
}

func (v *view) alarmKindField() ui.Field {
	var kinds []string
	for _, k := range alarm.Kinds() {
		kinds = append(kinds, string(k.Kind))
	}
	return v.anyOf("Kind", "kind", alarmKinds, kinds...)
}

func (v *view) alarms() (*ui.Page, error) {
	list, next, total, err := v.Alarms.List(v.caller, alarm.Filter{
		State: v.param("state"), Kind: v.param("kind"), Subject: v.param("subject"), Owner: v.param("owner"), Silenced: v.param("silenced"),
		After: v.param("cursor"), Limit: pageRows,
	})
	if err != nil {
		return nil, err
	}
	t := v.table("Alarm", "State", "Value", "Since", "Owner", "Taken by")
	t.Empty = v.empty("There are no alarms. The rules say when one fires; this command checks that it would reach you.", "metaq alarm test RECEIVER",
		"state", "kind", "subject", "owner", "silenced")
	for i := range list {
		a := &list[i]
		t.Add(text(v.alarmTitle(a)).To(at("alarms", a.ID)), v.alarmState(a), text(v.quantity(a.Value, a.Unit)), v.when(a.Since), text(a.Owner), text(a.TakenBy))
	}
	form := v.filters(v.anyOf("State", "state", alarmStates, "firing", "pending", "resolved"), v.alarmKindField(), v.field("Subject", "subject", ""),
		v.field("Owner", "owner", ""), v.choice("Silenced", "silenced", "", v.option("All", ""), v.option("Yes", "true"), v.option("No", "false")))
	return v.alarmsPage().Add(panel(form, v.continued(t, next, total))), nil
}

// firingAlarms are the worst firing alarms that are not silenced, how many of those there are, and how many are silenced.
type firingAlarms struct {
	worst           []alarm.Alarm
	total, silenced int
}

func (v *view) firingAlarms() (f firingAlarms, err error) {
	if f.worst, _, f.total, err = v.Alarms.List(v.caller, alarm.Filter{State: string(alarm.Firing), Silenced: "false", Limit: fewRows}); err != nil {
		return f, err
	}
	_, _, f.silenced, err = v.Alarms.List(v.caller, alarm.Filter{State: string(alarm.Firing), Silenced: "true", Limit: 1})
	return f, err
}

func (v *view) firingCard(f firingAlarms) ui.Block {
	card := v.card("Firing alarms", v.alarmSteps(f.worst))
	if f.silenced > 0 {
		card.With(ui.Link{Text: v.T("%s silenced", count(f.silenced)), URL: with(at("alarms"), "state", string(alarm.Firing), "silenced", "true")})
	}
	return card.With(v.link("All alarms", at("alarms")))
}

func (v *view) alarmSteps(list []alarm.Alarm) ui.Block {
	if len(list) == 0 {
		return v.empty("No alarm needs attention.", "")
	}
	var steps ui.Steps
	for i := range list {
		a := &list[i]
		steps = append(steps, ui.Step{Tone: alarmTone(a), Title: v.alarmTitle(a), URL: at("alarms", a.ID), Text: v.meaning(a), Time: v.relative(a.Since)})
	}
	return steps
}

// alarm is where a notification leads. It brings the evidence along, so that the remedy is a click away.
func (v *view) alarm() (*ui.Page, error) {
	a, err := v.Alarms.Get(v.caller, v.name())
	if err != nil {
		return nil, err
	}
	p := &ui.Page{Title: v.alarmTitle(&a), Parent: v.link("Alarms", at("alarms")), Refresh: refresh, Actions: []ui.Link{
		v.scopedButton("", "Change rule", at("alarms", "rules", "edit"), a.Kind, a.Subject), v.scopedButton("", "Silence", at("alarms", "silences", "new"), a.Kind, a.Subject),
	}}
	notice := ui.Notice{Tone: alarmTone(&a), Title: v.meaning(&a), Facts: ui.Facts{v.fact("Next step", prose(v.remedy(&a)))}, Actions: []ui.Link{v.evidence(&a)}}
	switch {
	case a.State == alarm.Resolved:
		notice.Title, notice.Facts = v.T("Resolved %s.", v.relative(a.ResolvedAt)), nil
	case a.TakenBy == "":
		p.Actions = append(p.Actions, v.buttonIf(v.mayOwned(admission.HandleAlarm, a.Owner), "", "Take alarm", at("alarms", a.ID, "take")))
	default:
		p.Actions = append(p.Actions, v.buttonIf(v.mayOwned(admission.HandleAlarm, a.Owner), "", "Release alarm", at("alarms", a.ID, "release")))
	}
	if p.Add(notice); a.SubjectKind == "group" && v.Manage.HasGroup(a.Subject) {
		if g, err := v.Manage.Group(v.ctx, v.caller, a.Subject); err != nil {
			p.Add(v.trouble(err))
		} else {
			p.Add(v.missing(g.Missing), v.obstacle(&g), v.hanging(&g, ""), v.groupTiles(&g))
		}
	}
	return p.Add(ui.Columns{
		v.card("Details", ui.Facts{
			v.fact("State", v.alarmState(&a)), v.fact("Finding", prose(v.finding(&a))), v.fact("Threshold", text(v.quantity(a.Threshold, a.Unit))),
			v.fact("Since", text(stamp(a.Since))), v.fact("Owner", text(a.Owner)), v.fact("Taken by", text(a.TakenBy)),
		}),
		v.recentChanges("Recent changes", "", ""),
	}), nil
}

// evidence leads to the page that shows most about an alarm.
func (v *view) evidence(a *alarm.Alarm) ui.Link {
	switch {
	case a.Kind == alarm.DeadLetters && v.Manage.HasTopic(message.DLQTopic(a.Subject)):
		return v.link("Dead letters", at("dead-letters", a.Subject))
	case a.Kind == alarm.LateTimers:
		return v.link("Delayed messages", at("delayed"))
	case a.Kind == alarm.OldTransactions:
		return v.link("Transactions", at("transactions"))
	case a.Kind == alarm.ReviewPending, a.Kind == alarm.ApplicationDecided, a.Kind == alarm.DeclarationExceeded:
		kind, name, _ := strings.Cut(a.Subject, "/")
		return v.link("Open application", at("applications", kind, name))
	case a.SubjectKind == "group":
		return v.link("Open group", v.existingAt("group", a.Subject))
	}
	return v.link("Details", v.existingAt(a.SubjectKind, a.Subject))
}

func (v *view) takeAlarm() (*action, error) {
	a, err := v.Alarms.Get(v.caller, v.name())
	return &action{
		title: v.T("Take alarm"), subject: v.alarmTitle(&a), back: at("alarms", a.ID),
		effect: v.T("Shows everybody that you see to this alarm, and ends its reminders."), undo: v.T("Release the alarm."),
		do: func() error { return v.Alarms.Take(v.ctx, v.caller, a.ID) },
	}, err
}

func (v *view) releaseAlarm() (*action, error) {
	a, err := v.Alarms.Get(v.caller, v.name())
	return &action{
		title: v.T("Release alarm"), subject: v.alarmTitle(&a), back: at("alarms", a.ID),
		effect: v.T("Nobody sees to this alarm any more, and its reminders resume."), undo: v.T("Take the alarm again."),
		do: func() error { return v.Alarms.Release(v.ctx, v.caller, a.ID) },
	}, err
}
