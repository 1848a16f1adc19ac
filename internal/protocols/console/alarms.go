package console

import (
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/message"
)

var (
	alarmKinds = map[string]kit.Phrase{
		"dead-letters": "New dead letters", "lag": "High lag", "lag-age": "Messages wait too long", "retry-rate": "Many retries", "no-consumer": "No consumer",
		"unequal-subscriptions": "Unequal subscriptions", "offset-jump": "Offset jumped", "late-timers": "Delayed messages are late",
		"retained-space": "Long retention fills the disk", "old-transactions": "Old transactions", "old-branches": "Old XA branches", "old-kafka-transactions": "Old Kafka transactions", "refused-sends": "Sends are refused", "no-leader": "No leader", "disk": "Disk fills up", "disk-full": "Disk full",
		"zone-at-risk": "Zone at risk", "standby-lag": "Standby behind", "standby-retention": "Standby near retention",
		"slow-sync": "Slow syncs", "damage": "Damaged data", "repair-waiting": "Repair waits", "repaired": "Damage repaired", "clock-step": "Clock jumped", "node-down": "Node down", "replica-failed": "Replica failed",
		"replica-behind": "Replica behind", "certificate": "Certificate ends", "access-denied": "Access is denied",
		"new-subscription": "New subscription", "shared-producer-group": "Shared producer group",
		"review-pending": "Waits for a reviewer", "application-decided": "Application decided", "declaration-exceeded": "Declaration exceeded",
		"expiry": "About to expire", "receiver-failing": "Notifications fail", "import-stalled": "Import stalled",
		"archive-behind": "Archive behind", "archive-failing": "Archive fails",
		"binding-stopped": "Binding stopped", "binding-lag-age": "Binding behind", "binding-retention": "Binding near retention", "binding-dead-letters": "Copies not delivered",
		"near-limit": "Limit nearly reached", "group-absent": "Group is absent", "group-held": "Group is held",
		"early-deletion": "Early deletion", "disk-short": "A topic fills the disk",
		"abandoned-transactions": "Abandoned transactions", "undelivered-timers": "Delayed messages not delivered",
		"takeover": "Takeover not salvaged", "second-cluster": "A second cluster answers",
		"spooled": "Messages wait on one node", "spool-refused": "Spooled messages are refused",
		"backup-age": "Backup too old", "removal-stalled": "Removal stalled", "resize-stalled": "Resize stalled",
		"breaker": "Most deliveries fail", "slowed": "Slowed by a limit", "degraded": "Node is degraded",
	}
	alarmStates = map[string]kit.Phrase{"firing": "Firing", "pending": "Pending", "resolved": "Resolved"}
	severities  = map[string]kit.Phrase{alarm.Warning: "Warning", alarm.Critical: "Critical"}
)

func (v *view) alarmTitle(a *alarm.Alarm) string {
	return v.Named(alarmKinds, string(a.Kind)) + " · " + a.ShownSubject()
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
	c := ui.Cell{Text: v.Named(alarmStates, string(a.State)) + " · " + v.Named(severities, a.Severity), Tone: alarmTone(a)}
	if !a.SilencedUntil.IsZero() {
		c.Note = v.T("Silenced until %s", kit.Stamp(a.SilencedUntil))
	}
	return c
}

// meaning and remedy are the server's English texts, or their translations by kind.
func (v *view) meaning(a *alarm.Alarm) string {
	return v.Lookup("alarm/"+string(a.Kind)+"/meaning", a.Meaning)
}

func (v *view) remedy(a *alarm.Alarm) string {
	return alarm.NextStep(v.Lookup("alarm/"+string(a.Kind)+"/next", a.Next), a.SubjectKind, a.Subject)
}

// Translation returns the console's texts in a language, for notifications. It is nil for English.
func Translation(language string) func(key, english string) string {
	if language != "zh" {
		return nil
	}
	return func(key, english string) string {
		if title, ok := alarmKinds[strings.TrimPrefix(key, "alarm/")]; ok && strings.HasPrefix(key, "alarm/") {
			key = string(title)
		}
		return kit.Chinese.Lookup(key, english)
	}
}

// finding is the alarm's summary in the reader's language. Error messages that it quotes stay in English.
func (v *view) finding(a *alarm.Alarm) string {
	if v.Language == kit.English || a.Finding.Format == "" {
		return a.Summary
	}
	return a.Finding.In(func(format string) string { return v.Lookup(format, format) })
}

// quantity formats the value or the threshold of an alarm.
func (v *view) quantity(x float64, unit string) string {
	switch unit {
	case "":
		return ""
	case "seconds":
		return v.Duration(x)
	case "per second":
		return kit.Rate(x)
	case "percent":
		return kit.Percent(x / 100)
	case "bytes":
		return kit.Size(x)
	}
	return kit.Amount(x)
}

func (v *view) alarmsPage() *ui.Page {
	p := v.LivePage("Alarms", "What is wrong, why, and what to do.")
	p.Tabs = []ui.Link{
		v.Tab("Alarms", at("alarms")), v.Tab("Silences", at("alarms", "silences")), v.Tab("Rules", at("alarms", "rules")), v.Tab("Receivers", at("alarms", "receivers")),
	}
	return p
}

func (v *view) alarmKindField() ui.Field {
	var kinds []string
	for _, k := range alarm.Kinds() {
		kinds = append(kinds, string(k.Kind))
	}
	return v.AnyOf("Kind", "kind", alarmKinds, kinds...)
}

func (v *view) alarms() (*ui.Page, error) {
	list, next, total, err := v.Alarms.List(v.caller, alarm.Filter{
		State: v.Param("state"), Kind: v.Param("kind"), Subject: v.Param("subject"), Owner: v.Param("owner"), Silenced: v.Param("silenced"),
		After: v.Param("cursor"), Limit: v.Rows(kit.PageRows),
	})
	if err != nil {
		return nil, err
	}
	t := v.Table("Alarm", "State", "Value", "Since", "Owner", "Taken by")
	t.Empty = v.Empty("There are no alarms. The rules say when one fires; this command checks that it would reach you.", "metaq alarm test RECEIVER",
		"state", "kind", "subject", "owner", "silenced")
	for i := range list {
		a := &list[i]
		t.Add(kit.Text(v.alarmTitle(a)).To(at("alarms", a.ID)), v.alarmState(a), kit.Text(v.quantity(a.Value, a.Unit)), v.When(a.Since), kit.Text(a.Owner), kit.Text(a.TakenBy))
	}
	form := v.Filters(v.AnyOf("State", "state", alarmStates, "firing", "pending", "resolved"), v.alarmKindField(), v.Field("Subject", "subject", ""),
		v.Field("Owner", "owner", ""), v.Choice("Silenced", "silenced", "", v.Option("All", ""), v.Option("Yes", "true"), v.Option("No", "false")))
	return v.alarmsPage().Add(kit.Panel(form, v.Continued(t, next, total))), nil
}

// firingAlarms has the most severe firing alarms that are not silenced, and the counts of unsilenced and silenced alarms.
type firingAlarms struct {
	worst           []alarm.Alarm
	total, silenced int
}

func (v *view) firingAlarms() (f firingAlarms, err error) {
	if f.worst, _, f.total, err = v.Alarms.List(v.caller, alarm.Filter{State: string(alarm.Firing), Silenced: "false", Limit: kit.FewRows}); err != nil {
		return f, err
	}
	_, _, f.silenced, err = v.Alarms.List(v.caller, alarm.Filter{State: string(alarm.Firing), Silenced: "true", Limit: 1})
	return f, err
}

func (v *view) firingCard(f firingAlarms) ui.Block {
	card := v.Card("Firing alarms", v.alarmSteps(f.worst))
	if f.silenced > 0 {
		card.With(ui.Link{Text: v.T("%s silenced", kit.Count(f.silenced)), URL: kit.With(at("alarms"), "state", string(alarm.Firing), "silenced", "true")})
	}
	return card.With(v.Link("All alarms", at("alarms")))
}

func (v *view) alarmSteps(list []alarm.Alarm) ui.Block {
	if len(list) == 0 {
		return v.Empty("No alarm needs attention.", "")
	}
	var steps ui.Steps
	for i := range list {
		a := &list[i]
		steps = append(steps, ui.Step{Tone: alarmTone(a), Title: v.alarmTitle(a), URL: at("alarms", a.ID), Text: v.meaning(a), Time: v.Relative(a.Since)})
	}
	return steps
}

// alarm renders the page that a notification links to: one alarm with its evidence and remedy.
func (v *view) alarm() (*ui.Page, error) {
	a, err := v.Alarms.Get(v.caller, v.name())
	if err != nil {
		return nil, err
	}
	p := &ui.Page{Title: v.alarmTitle(&a), Parent: v.Link("Alarms", at("alarms")), Refresh: kit.Refresh, Actions: []ui.Link{
		v.scopedButton("", "Change rule", at("alarms", "rules", "edit"), a.Kind, a.Subject), v.scopedButton("", "Silence", at("alarms", "silences", "new"), a.Kind, a.Subject),
	}}
	notice := ui.Notice{Tone: alarmTone(&a), Title: v.meaning(&a), Facts: ui.Facts{v.Fact("Next step", kit.Prose(v.remedy(&a)))}, Actions: []ui.Link{v.evidence(&a)}}
	switch {
	case a.State == alarm.Resolved:
		notice.Title, notice.Facts = v.T("Resolved %s.", v.Relative(a.ResolvedAt)), nil
	case a.TakenBy == "":
		p.Actions = append(p.Actions, v.buttonIf(v.mayOwned(admission.HandleAlarm, a.Owner), "", "Take alarm", at("alarms", a.ID, "take")))
	default:
		p.Actions = append(p.Actions, v.buttonIf(v.mayOwned(admission.HandleAlarm, a.Owner), "", "Release alarm", at("alarms", a.ID, "release")))
	}
	p.Add(notice)
	if a.SubjectKind == "group" && v.Manage.HasGroup(a.Subject) {
		if g, err := v.Manage.Group(v.ctx, v.caller, a.Subject); err != nil {
			p.Add(v.errorBlock(err))
		} else {
			p.Add(v.missing(g.Missing), v.lagCause(&g), v.stuckMessagesBlock(&g, ""), v.groupTiles(&g))
		}
	}
	return p.Add(ui.Columns{
		v.Card("Details", ui.Facts{
			v.Fact("State", v.alarmState(&a)), v.Fact("Finding", kit.Prose(v.withShownNames(v.finding(&a)))), v.Fact("Threshold", kit.Text(v.quantity(a.Threshold, a.Unit))),
			v.Fact("Since", kit.Text(kit.Stamp(a.Since))), v.Fact("Owner", kit.Text(a.Owner)), v.Fact("Taken by", kit.Text(a.TakenBy)),
		}),
		v.recentChanges("Recent changes", "", ""),
	}), nil
}

// evidence returns a link to the page with the most detail about an alarm's cause.
func (v *view) evidence(a *alarm.Alarm) ui.Link {
	switch {
	case a.Kind == alarm.DeadLetters && v.Manage.HasTopic(message.DLQTopic(a.Subject)):
		return v.Link("Dead letters", at("dead-letters", a.Subject))
	case a.Kind == alarm.ArchiveBehind, a.Kind == alarm.ArchiveFailing:
		return v.Link("Storage", at("storage"))
	case a.Kind == alarm.LateTimers:
		return v.Link("Delayed messages", at("delayed"))
	case a.Kind == alarm.OldTransactions, a.Kind == alarm.OldBranches, a.Kind == alarm.OldKafkaTransactions:
		return v.Link("Transactions", at("transactions"))
	case a.Kind == alarm.ReviewPending, a.Kind == alarm.ApplicationDecided, a.Kind == alarm.DeclarationExceeded:
		kind, name, _ := strings.Cut(a.Subject, "/")
		return v.Link("Open application", at("applications", kind, name))
	case a.SubjectKind == "group":
		return v.Link("Open group", v.existingAt("group", a.Subject))
	}
	return v.Link("Details", v.existingAt(a.SubjectKind, a.Subject))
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
