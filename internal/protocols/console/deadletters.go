package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/letters"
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

var (
	letterStates = map[string]phrase{"new": "New", "resent": "Sent again", "dismissed": "Dismissed", manage.AllStates: "All"}
	letterTones  = map[letters.State]ui.Tone{letters.New: ui.Warn, letters.Resent: ui.Good, letters.Dismissed: ui.Neutral}
)

func (v *view) letterBadge(state letters.State) ui.Cell {
	return ui.Cell{Text: v.named(letterStates, string(state)), Tone: letterTones[state]}
}

// letterState is the state that the page is about.
func (v *view) letterState() string { return cmp.Or(v.param("state"), string(letters.New)) }

func inState(r *manage.Reasons, state string) int64 {
	return letters.Counts{New: r.Total, Resent: r.Resent, Dismissed: r.Dismissed}.Of(letters.State(state))
}

func (v *view) deadLetterGroups() (*ui.Page, error) {
	list, err := v.Manage.DeadLetterGroups(v.ctx, v.caller, manage.DeadLetterGroupQuery{
		NameQuery: manage.NameQuery{Paging: v.paging(), Search: v.param("q")}, State: v.param("state"),
	})
	if err != nil {
		return nil, err
	}
	t := v.table("Group", "Owner", "Last new one", "New", "Sent again", "Dismissed")
	t.Empty = v.empty("There are no new dead letters. A message becomes one when a group has used up its retries.", "metaq group create billing --retry-max 5", "q")
	for _, g := range list.Items {
		t.Add(text(g.Group).To(at("dead-letters", g.Group)), text(v.Approval.Owner(approval.Group, g.Group)), v.when(g.Newest),
			v.trend(history.GroupDeadLetters, g.Group, float64(g.Count), amount), number(g.Resent), number(g.Dismissed))
	}
	p := v.livePage("Dead letters", "Messages that a group could not consume.")
	p.Tabs = []ui.Link{v.variant("New", "state", ""), v.variant("All", "state", manage.AllStates)}
	return p.Add(v.missing(list.Missing, t), panel(v.filters(v.field("Group", "q", ""), v.hidden("state")), v.continued(t, list.Next, list.Total))), nil
}

func (v *view) deadLetterFilter() manage.DeadLetterFilter {
	return manage.DeadLetterFilter{
		State: v.param("state"), Reason: v.param("reason"), Topic: v.param("topic"), ID: v.param("id"), Key: v.param("key"), Tag: v.param("tag"),
		From: v.place("from"), Until: v.place("until"),
	}
}

func (v *view) deadLetterForm() ui.Form {
	return v.filters(v.anyOf("Reason", "reason", reasons, "MAX_ATTEMPTS", "GIVEN_UP", "NO_ROOM"), v.topicField(), v.field("Message ID", "id", ""),
		v.field("Key", "key", ""), v.field("Tag", "tag", ""), v.placeField("From position", "from"), v.placeField("Until position", "until"), v.hidden("state"))
}

func (v *view) deadLetters() (*ui.Page, error) {
	group := v.name()
	counts, err := v.Manage.DeadLetterReasons(v.ctx, v.caller, group)
	if err != nil {
		return nil, err
	}
	p := &ui.Page{Title: v.T("Dead letters of %s", group), Parent: v.link("Dead letters", at("dead-letters"))}
	if v.Manage.HasGroup(group) {
		p.Actions = []ui.Link{v.link("Open group", at("groups", group))}
	}
	t := v.table("Reason", "Topic", "Dead letters")
	t.Empty = v.empty("There are no dead letters. A message becomes one when a group has used up its retries.", "metaq group update "+quoted(group)+" --retry-max 5")
	if p.Add(v.missing(counts.Missing, t)); inState(&counts, manage.AllStates) == 0 {
		return p.Add(panel(t)), nil
	}
	running := v.resending(group)
	if p.Add(v.resends(group)); running {
		p.Refresh = tailRefresh
	}
	if counts.Total > 0 && v.letterState() == string(letters.New) {
		for _, r := range paged(v, t, "reasons", fewRows, counts.Reasons) {
			t.Add(text(v.named(reasons, r.Reason)).To(with(at("dead-letters", group), "reason", r.Reason, "topic", r.Topic)), text(r.Topic).To(v.existingAt("topic", r.Topic)), number(r.Count))
		}
		if counts.Examined < counts.Total {
			t.Summary += " " + v.T("Counted in %s of %s dead letters.", count(counts.Examined), count(counts.Total))
		}
		p.Add(v.card("New ones by reason", t))
	}
	var tabs ui.Links
	for _, state := range []string{string(letters.New), string(letters.Resent), string(letters.Dismissed), manage.AllStates} {
		address := v.here("state", strings.TrimPrefix(state, string(letters.New)), "cursor", "")
		tabs = append(tabs, ui.Link{Text: v.named(letterStates, state) + " · " + count(inState(&counts, state)), URL: address, Current: state == v.letterState()})
	}
	return p.Add(v.card("Messages", append([]ui.Block{tabs, v.deadLetterForm()}, v.deadLetterList(p, group, running)...)...)), nil
}

// deadLetterList shows a page of letters, and gives the page the buttons that can act on them.
func (v *view) deadLetterList(p *ui.Page, group string, resending bool) []ui.Block {
	list, err := v.Manage.DeadLetters(v.ctx, v.caller, group, manage.DeadLetterQuery{Paging: v.paging(), DeadLetterFilter: v.deadLetterFilter(), BodyLimit: previewBytes})
	if err != nil {
		return []ui.Block{v.trouble(err)}
	}
	t := v.table("Stored at", "State", "Topic", "Reason", "Keys", "Body")
	t.Empty = v.empty("No dead letter is in this state.", "", "reason", "topic", "id", "key", "tag", "from", "until")
	t.Selection = ui.Selection{Name: "letter", All: v.T("Select all on this page"), Fields: []ui.Field{v.hidden("state"), {Name: "selected", Value: "1"}}}
	for i := range list.Items {
		d := &list.Items[i]
		t.Add(v.messageLink(&d.Message), v.letterBadge(d.State), text(d.OriginTopic), text(v.named(reasons, d.Reason)).Noting(ui.Clip(previewBytes, d.Client)),
			keysOf(&d.Message), preview(&d.Message))
		t.Selection.Rows = append(t.Selection.Rows, ui.Option{Value: letterName(d.Ref), Text: v.T("Select %s", ui.Clip(previewBytes, cmp.Or(d.ID, d.OffsetID)))})
	}
	filtered := func(verb, format string) string {
		return with(at("dead-letters", group, verb)+"?"+v.r.URL.RawQuery, "cursor", "", "reasons", "", "resends", "", "format", format)
	}
	if len(list.Items) > 0 || list.Next != "" {
		p.Actions = append(p.Actions, v.link("Export CSV", filtered("export", "csv")), v.link("Export JSON", filtered("export", "jsonl")))
		changes := v.may(admission.Redeliver) && len(list.Missing) == 0
		if changes && v.letterState() == string(letters.New) {
			p.Actions = append(p.Actions, v.link("Dismiss", filtered("dismiss", "")))
			t.Selection.Buttons = append(t.Selection.Buttons, v.link("Dismiss selected", at("dead-letters", group, "dismiss")))
		}
		if changes && !resending && v.Manage.HasGroup(group) {
			p.Actions = append(p.Actions, v.button(admission.Redeliver, ui.Accent, "Send again", filtered("resend", "")))
			t.Selection.Buttons = append(t.Selection.Buttons, v.link("Send selected again", at("dead-letters", group, "resend")))
		}
	}
	return []ui.Block{v.missing(list.Missing, t), v.continued(t, list.Next, 0)}
}

// resends shows the progress of a group's latest resends.
func (v *view) resends(group string) ui.Block {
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
		case manage.ResendDone:
			share, state = 1, v.badge(ui.Good, "Done")
		case manage.ResendCancelled:
			state = v.badge(ui.Neutral, "Stopped")
		}
		t.Add(text(v.relative(j.Started)).Noting(j.By), state.Noting(cmp.Or(j.Waiting, j.Problem)), ui.Cell{Text: percent(share), Share: &share},
			number(j.Sent), number(j.Failed), buttons(stop))
	}
	return v.card("Sending again", t)
}

// resending reports whether a resend of a group runs, so that another one would be refused.
func (v *view) resending(group string) bool {
	jobs, _ := v.Manage.Resends(v.ctx, v.caller, group) // resends shows the error
	return slices.ContainsFunc(jobs, func(j manage.Resend) bool { return j.State == manage.ResendRunning })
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
