package console

import (
	"cmp"
	"net/http"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/approval"
	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/journey"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// reasons are why an attempt or a message has failed.
var reasons = map[string]phrase{
	"MAX_ATTEMPTS": "All retries failed", "GIVEN_UP": "The consumer gave it up", "NO_ROOM": "Too large for a retry",
	journey.Expired: "Not acknowledged in time", "failed": "The handler returned an error", "exception": "The handler threw an exception",
	"timeout": "The handler took too long",
}

func (v *view) deadLetterGroups() (*ui.Page, error) {
	list, err := v.Manage.DeadLetterGroups(v.ctx, v.caller, manage.NameQuery{Paging: v.paging(), Search: v.param("q")})
	if err != nil {
		return nil, err
	}
	t := v.table("Group", "Owner", "Last message", "Dead letters")
	t.Empty = v.empty("There are no dead letters. A message becomes one when a group has used up its retries.", "metaq group create billing --retry-max 5", "q")
	for _, g := range list.Items {
		t.Add(text(g.Group).To(at("dead-letters", g.Group)), text(v.Approval.Owner(approval.Group, g.Group)), v.when(g.Newest),
			v.trend(history.GroupDeadLetters, g.Group, float64(g.Count), amount))
	}
	return v.livePage("Dead letters", "Messages that a group could not consume.").
		Add(v.missing(list.Missing, t), panel(v.filters(v.field("Group", "q", "")), v.continued(t, list.Next, list.Total))), nil
}

func (v *view) deadLetterFilter() manage.DeadLetterFilter {
	return manage.DeadLetterFilter{
		Reason: v.param("reason"), Topic: v.param("topic"), Key: v.param("key"), Tag: v.param("tag"), From: v.place("from"), Until: v.place("until"),
	}
}

func (v *view) deadLetterForm() ui.Form {
	return v.filters(v.anyOf("Reason", "reason", reasons, "MAX_ATTEMPTS", "GIVEN_UP", "NO_ROOM"), v.field("Topic", "topic", ""), v.field("Key", "key", ""),
		v.field("Tag", "tag", ""), v.field("From position", "from", ""), v.field("Until position", "until", ""))
}

func (v *view) deadLetters() (*ui.Page, error) {
	group := v.name()
	counts, err := v.Manage.DeadLetterReasons(v.ctx, v.caller, group)
	if err != nil {
		return nil, err
	}
	filtered := func(verb, format string) string {
		return with(at("dead-letters", group, verb)+"?"+v.r.URL.RawQuery, "cursor", "", "format", format)
	}
	p := &ui.Page{Title: v.T("Dead letters of %s", group), Parent: v.link("Dead letters", at("dead-letters")), Actions: []ui.Link{v.link("Open group", at("groups", group))}}
	t := v.table("Reason", "Topic", "Dead letters")
	t.Empty = v.empty("There are no dead letters. A message becomes one when a group has used up its retries.", "metaq group update "+quoted(group)+" --retry-max 5")
	if p.Add(v.missing(counts.Missing, t)); counts.Total == 0 {
		return p.Add(panel(t)), nil
	}
	p.Actions = append(p.Actions, v.link("Export CSV", filtered("export", "csv")),
		v.link("Export JSON", filtered("export", "jsonl")), v.button(admission.Redeliver, ui.Accent, "Send again", filtered("resend", "")))
	for _, r := range paged(v, t, "reasons", fewRows, counts.Reasons) {
		t.Add(text(v.named(reasons, r.Reason)).To(with(at("dead-letters", group), "reason", r.Reason, "topic", r.Topic)), topicLink(r.Topic), number(r.Count))
	}
	if counts.Examined < counts.Total {
		t.Summary += " " + v.T("Counted in %s of %s dead letters.", count(counts.Examined), count(counts.Total))
	}
	return p.Add(v.resends(p, group), v.card("By reason", t), v.deadLetterList(group)), nil
}

func (v *view) deadLetterList(group string) ui.Block {
	list, err := v.Manage.DeadLetters(v.ctx, v.caller, group, manage.DeadLetterQuery{Paging: v.paging(), DeadLetterFilter: v.deadLetterFilter(), BodyLimit: previewBytes})
	if err != nil {
		return v.card("Messages", v.deadLetterForm(), v.trouble(err))
	}
	t := v.table("Stored at", "Topic", "Reason", "Keys", "Body")
	t.Empty = v.empty("Nothing matches. Try a wider filter.", "")
	for i := range list.Items {
		d := &list.Items[i]
		t.Add(v.messageLink(&d.Message), text(d.OriginTopic), text(v.named(reasons, d.Reason)).Noting(ui.Clip(previewBytes, d.Client)), keysOf(&d.Message), preview(&d.Message))
	}
	return v.card("Messages", v.deadLetterForm(), v.missing(list.Missing, t), v.continued(t, list.Next, 0))
}

// resends shows the progress of a group's latest resends, and has the page follow those that run.
func (v *view) resends(p *ui.Page, group string) ui.Block {
	jobs, err := v.Manage.Resends(v.ctx, v.caller, group)
	if err != nil {
		return v.trouble(err)
	}
	if len(jobs) == 0 {
		return nil
	}
	t := v.table("Started", "State", "Progress", "Sent", "Failed", "Actions")
	for _, j := range paged(v, t, "resends", fewRows, jobs) {
		share, state, stop := min(float64(j.Examined)/float64(max(j.Total, 1)), 1), v.badge(ui.Bad, "Failed"), ui.Link{}
		switch j.State {
		case manage.ResendRunning:
			state, stop = v.badge(ui.Accent, "Running"), v.button(admission.Redeliver, "", "Stop sending", with(at("dead-letters", group, "stop"), "id", j.ID))
			p.Refresh = tailRefresh
		case manage.ResendDone:
			share, state = 1, v.badge(ui.Good, "Done")
		case manage.ResendCancelled:
			state = v.badge(ui.Neutral, "Stopped")
		}
		t.Add(text(v.relative(j.Started)).Noting(j.By), state.Noting(j.Problem), ui.Cell{Text: percent(share), Share: &share}, number(j.Sent), number(j.Failed), buttons(stop))
	}
	return v.card("Sending again", t)
}

func (v *view) resendDeadLetters() (*action, error) {
	group, request := v.name(), manage.ResendRequest{DeadLetterFilter: v.deadLetterFilter(), Rate: int(v.whole("rate"))}
	counts, err := v.Manage.DeadLetterReasons(v.ctx, v.caller, group)
	scope := ui.Facts{v.fact("Dead letters of the group", number(counts.Total))}
	for _, f := range v.deadLetterForm().Fields {
		if f.Value != "" {
			scope = append(scope, ui.Fact{Label: v.T("Only with: %s", f.Label), Value: mono(f.Value)})
		}
	}
	if err == nil && len(counts.Missing) == 0 && counts.Examined == counts.Total { // else counting fails, or could take longer than a page may
		var dry manage.Resend
		dry, err = v.Manage.StartResend(v.ctx, v.caller, group, manage.ResendRequest{DeadLetterFilter: request.DeadLetterFilter, DryRun: true})
		scope = append(scope, v.fact("To be sent", number(dry.Sent)))
	}
	return &action{
		title: v.T("Send again"), subject: group, back: at("dead-letters", group), preview: []ui.Block{v.missing(counts.Missing), panel(scope)},
		effect: v.T("Gives these dead letters to the group again, with all their retries. No other group gets them. They stay in the list, so a second run sends them twice."),
		undo:   v.T("You can stop while it runs. What is sent cannot be taken back."),
		fields: []ui.Field{v.numberField("Messages per second", "rate", 100)},
		do:     func() error { return errorOf(v.Manage.StartResend(v.ctx, v.caller, group, request)) },
	}, err
}

func (v *view) stopResend() (*action, error) {
	return &action{
		title: v.T("Stop sending"), subject: v.name(), back: at("dead-letters", v.name()),
		effect: v.T("Sends no further dead letters of this run."), undo: v.T("Start again, with a filter that leaves out what was sent."),
		do: func() error { return v.Manage.CancelResend(v.ctx, v.caller, v.param("id")) },
	}, nil
}

func (v *view) exportDeadLetters() (*ui.Page, error) {
	format := cmp.Or(v.param("format"), "csv")
	file := v.download("dead-letters-" + v.name() + "." + format)
	err := v.Manage.ExportDeadLetters(v.r.Context(), v.caller, v.name(), v.deadLetterFilter(), format, file)
	if err == nil {
		_, err = file.Write(nil) // an empty export is a file too
	}
	if err != nil && file.begun {
		panic(http.ErrAbortHandler) // so that the browser does not take a part for the whole
	}
	return nil, err
}
