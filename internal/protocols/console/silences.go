package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/alarm"
)

func (v *view) silences() (*ui.Page, error) {
	list, err := v.Alarms.Silences(v.caller)
	if err != nil {
		return nil, err
	}
	t := v.Table("Kind", "Subject", "Ends", "Reason", "Actions")
	t.Empty = v.Empty("Nothing is silenced. A silence holds back notifications, for example during maintenance.", "metaq alarm silence create --kind node-down --for 2h")
	for _, s := range kit.Paged(v.Kit, t, "page", kit.PageRows, list) {
		t.Add(kit.Text(cmp.Or(v.Named(alarmKinds, string(s.Kind)), v.T("All"))), v.scope(s.Kind, s.Subject), v.When(s.Until), kit.Text(s.Reason).WithNote(s.By),
			kit.Buttons(v.buttonIf(v.Alarms.MayHandle(v.caller, s.Kind, s.Subject), "", "End silence", kit.With(at("alarms", "silences", "end"), "id", s.ID))))
	}
	p, kind, own := v.alarmsPage(), alarm.Kind(""), v.ownScope()
	if own != "" { // an owner cannot silence all kinds at once
		kind = alarm.LagAge
	}
	p.Actions = []ui.Link{v.scopedButton(ui.Accent, "Silence", at("alarms", "silences", "new"), kind, own)}
	return p.Add(kit.Panel(t)), nil
}

// scope is the subject of a rule or a silence.
func (v *view) scope(kind alarm.Kind, subject string) ui.Cell {
	return kit.Text(cmp.Or(shownScope(kind, subject), v.T("All")))
}

func (v *view) silenceName(s *alarm.Silence) string {
	return cmp.Or(v.Named(alarmKinds, string(s.Kind)), v.T("All")) + " · " + v.scope(s.Kind, s.Subject).Text
}

func (v *view) subjectField() ui.Field {
	return v.Field("Subject", "subject", "").WithHint(v.T("A name, or a prefix that ends with *. Leave it empty for all."))
}

func (v *view) silence() (*action, error) {
	s := alarm.Silence{
		Kind: alarm.Kind(v.Param("kind")), Subject: v.Param("subject"), Reason: v.Param("reason"), Until: time.Unix(time.Now().Unix()+3600*v.IntOrZero("hours"), 0),
	}
	a := &action{
		title: v.T("Silence"), back: at("alarms", "silences"),
		effect: v.T("Holds back the notifications of these alarms. They stay visible here."), undo: v.T("End the silence early."),
		fields: []ui.Field{v.alarmKindField(), v.subjectField(), v.NumberField("Hours", "hours", 2), v.Field("Reason", "reason", "")},
	}
	a.do = func() error {
		made, err := v.Alarms.Silence(v.ctx, v.caller, s)
		if _, _, firing, _ := v.Alarms.List(v.caller, alarm.Filter{Kind: string(made.Kind), Subject: made.Subject, State: string(alarm.Firing)}); firing == 0 {
			a.remark = v.T("No alarm that fires now matches it.")
		}
		return err
	}
	return a, nil
}

func (v *view) endSilence() (*action, error) {
	list, err := v.Alarms.Silences(v.caller)
	i := slices.IndexFunc(list, func(s alarm.Silence) bool { return s.ID == v.Param("id") })
	if i < 0 {
		return nil, cmp.Or(err, errorOf(v.notFound()))
	}
	return &action{
		title: v.T("End silence"), subject: v.silenceName(&list[i]), back: at("alarms", "silences"),
		effect: v.T("Alarms that still fire are announced now."), undo: v.T("Silence them again."),
		do: func() error { return v.Alarms.Unsilence(v.ctx, v.caller, v.Param("id")) },
	}, nil
}
