package console

import (
	"cmp"
	"time"

	"github.com/metaqio/metaq/internal/operations/alarm"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (v *view) silences() (*ui.Page, error) {
	list, err := v.Alarms.Silences(v.caller)
	if err != nil {
		return nil, err
	}
	t := v.table("Kind", "Subject", "Ends", "Reason", "Actions")
	t.Empty = v.empty("Nothing is silenced. A silence holds back notifications, for example during maintenance.", "metaq alarm silence create --kind node-down --for 2h")
	for _, s := range paged(v, t, "page", pageRows, list) {
		t.Add(text(cmp.Or(v.named(alarmKinds, string(s.Kind)), v.T("All"))), text(cmp.Or(s.Subject, v.T("All"))), v.when(s.Until), text(s.Reason).Noting(s.By),
			buttons(v.buttonIf(v.Alarms.MayHandle(v.caller, s.Kind, s.Subject), "", "End silence", with(at("alarms", "silences", "end"), "id", s.ID))))
	}
	p, kind, own := v.alarmsPage(), alarm.Kind(""), v.ownScope()
	if own != "" { // an owner cannot silence all kinds at once
		kind = alarm.LagAge
	}
	p.Actions = []ui.Link{v.scopedButton(ui.Accent, "Silence", at("alarms", "silences", "new"), kind, own)}
	return p.Add(panel(t)), nil
}

func (v *view) subjectField() ui.Field {
	return v.field("Subject", "subject", "").Hinting(v.T("A name, or a prefix that ends with *. Leave it empty for all."))
}

func (v *view) silence() (*action, error) {
	s := alarm.Silence{
		Kind: alarm.Kind(v.param("kind")), Subject: v.param("subject"), Reason: v.param("reason"), Until: time.Unix(time.Now().Unix()+3600*v.whole("hours"), 0),
	}
	return &action{
		title: v.T("Silence"), back: at("alarms", "silences"),
		effect: v.T("Holds back the notifications of these alarms. They stay visible here."), undo: v.T("End the silence early."),
		fields: []ui.Field{v.alarmKindField(), v.subjectField(), v.numberField("Hours", "hours", 2), v.field("Reason", "reason", "")},
		do:     func() error { return errorOf(v.Alarms.Silence(v.ctx, v.caller, s)) },
	}, nil
}

func (v *view) endSilence() (*action, error) {
	return &action{
		title: v.T("End silence"), subject: v.param("id"), back: at("alarms", "silences"),
		effect: v.T("Alarms that still fire are announced now."), undo: v.T("Silence them again."),
		do: func() error { return v.Alarms.Unsilence(v.ctx, v.caller, v.param("id")) },
	}, nil
}
