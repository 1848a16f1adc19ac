package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/journey"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// reasons maps the reasons for a failed attempt or message to their display texts.
var reasons = map[string]kit.Phrase{
	"MAX_ATTEMPTS": "All retries failed", "GIVEN_UP": "The consumer gave it up", "NO_ROOM": "Too large for a retry", "REFUSED": "Refused by the destination",
	journey.Expired: "Failed, or not acknowledged in time", "failed": "The handler returned an error", "exception": "The handler threw an exception",
	"timeout": "The handler took too long",
}

var (
	letterStates = map[string]kit.Phrase{"new": "New", "resent": "Sent again", "dismissed": "Dismissed", browse.AllStates: "All"}
	letterTones  = map[letters.State]ui.Tone{letters.New: ui.Warn, letters.Resent: ui.Good, letters.Dismissed: ui.Neutral}
)

func (v *view) letterBadge(state letters.State) ui.Cell {
	return ui.Cell{Text: v.Named(letterStates, string(state)), Tone: letterTones[state]}
}

// letterState returns the dead letter state that the page is filtered by.
func (v *view) letterState() string { return cmp.Or(v.Param("state"), string(letters.New)) }

func inState(r *deadletters.Reasons, state string) int64 {
	return letters.Counts{New: r.Total, Resent: r.Resent, Dismissed: r.Dismissed}.Of(letters.State(state))
}

func (v *view) deadLetterGroups() (*ui.Page, error) {
	list, err := v.DeadLetters.DeadLetterGroups(v.ctx, v.caller, deadletters.DeadLetterGroupQuery{
		NameQuery: manage.NameQuery{Paging: v.paging(), Search: names.StoredGroup(v.Param("q"))}, State: v.Param("state"),
	})
	if err != nil {
		return nil, err
	}
	t := v.Table("Group", "Owner", "Last new one", "New", "Sent again", "Dismissed")
	t.Empty = v.Empty("There are no new dead letters. A message becomes one when a group has used up its retries.", "metaq group create billing --retry-max 5", "q")
	for _, g := range list.Items {
		t.Add(groupName(g.Group).To(at("dead-letters", g.Group)), kit.Text(v.Approval.Owner(approval.Group, g.Group)), v.When(g.Newest),
			v.trend(history.GroupDeadLetters, g.Group, float64(g.Count), kit.Amount), kit.Number(g.Resent), kit.Number(g.Dismissed))
	}
	p := v.LivePage("Dead letters", "Messages that a group could not consume.")
	p.Tabs = []ui.Link{v.Variant("New", "state", ""), v.Variant("All", "state", browse.AllStates)}
	return p.Add(v.missing(list.Missing, t), kit.Panel(v.Filters(v.Field("Group", "q", ""), v.Hidden("state")), v.Continued(t, list.Next, list.Total))), nil
}

func (v *view) deadLetterFilter() deadletters.DeadLetterFilter {
	return deadletters.DeadLetterFilter{
		State: v.Param("state"), Reason: v.Param("reason"), Topic: v.Param("topic"), ID: v.Param("id"), Key: v.Param("key"), Tag: v.Param("tag"),
		ErrorKind: v.Param("error_kind"), From: v.QueuePosition("from"), Until: v.QueuePosition("until"),
	}
}

func (v *view) deadLetterForm() ui.Form {
	return v.Filters(v.AnyOf("Reason", "reason", reasons, "MAX_ATTEMPTS", "GIVEN_UP", "NO_ROOM", "REFUSED"), v.topicField(), v.Field("Kind of error", "error_kind", ""),
		v.Field("Message ID", "id", ""), v.Field("Key", "key", ""), v.Field("Tag", "tag", ""), v.positionField("From time or offset", "from"), v.positionField("Until time or offset", "until"), v.Hidden("state"))
}

func (v *view) deadLetters() (*ui.Page, error) {
	group := v.name()
	counts, err := v.DeadLetters.DeadLetterReasons(v.ctx, v.caller, group)
	if err != nil {
		return nil, err
	}
	p := &ui.Page{Title: v.T("Dead letters of %s", v.shownName()), Parent: v.Link("Dead letters", at("dead-letters"))}
	if v.Manage.HasGroup(group) {
		p.Actions = []ui.Link{v.Link("Open group", at("groups", group))}
	}
	t := v.Table("Reason", "Kind of error", "Topic", "Dead letters")
	t.Empty = v.Empty("There are no dead letters. A message becomes one when a group has used up its retries.", "metaq group update "+quoted(v.shownName())+" --retry-max 5")
	p.Add(v.missing(counts.Missing, t))
	if inState(&counts, browse.AllStates) == 0 {
		return p.Add(kit.Panel(t)), nil
	}
	running := v.resending(group)
	p.Add(v.resends(group))
	if running {
		p.Refresh = tailRefresh
	}
	if counts.Total > 0 && v.letterState() == string(letters.New) {
		for _, r := range kit.Paged(v.Kit, t, "reasons", kit.FewRows, counts.Reasons) {
			these := kit.With(at("dead-letters", group), "reason", r.Reason, "topic", r.Topic, "error_kind", r.ErrorKind)
			t.Add(kit.Text(v.Named(reasons, r.Reason)).To(these), kit.Text(r.ErrorKind), topicName(r.Topic).To(v.existingAt("topic", r.Topic)), kit.Number(r.Count))
		}
		if counts.Examined < counts.Total {
			t.Summary += " " + v.T("Counted in %s of %s dead letters.", kit.Count(counts.Examined), kit.Count(counts.Total))
		}
		p.Add(v.Card("New ones by reason", t))
	}
	var tabs ui.Links
	for _, state := range []string{string(letters.New), string(letters.Resent), string(letters.Dismissed), browse.AllStates} {
		address := v.Here("state", strings.TrimPrefix(state, string(letters.New)), "cursor", "")
		tabs = append(tabs, ui.Link{Text: v.Named(letterStates, state) + " · " + kit.Count(inState(&counts, state)), URL: address, Current: state == v.letterState()})
	}
	return p.Add(v.Card("Messages", append([]ui.Block{tabs, v.deadLetterForm(), ui.Note(v.QueuePositionHint())}, v.deadLetterList(p, group, running)...)...)), nil
}

// deadLetterList shows a page of letters, and gives the page the buttons that can act on them.
func (v *view) deadLetterList(p *ui.Page, group string, resending bool) []ui.Block {
	list, err := v.DeadLetters.DeadLetters(v.ctx, v.caller, group,
		deadletters.DeadLetterQuery{Paging: v.paging(), DeadLetterFilter: v.deadLetterFilter(), BodyLimit: previewBytes})
	if err != nil {
		return []ui.Block{v.errorBlock(err)}
	}
	t := v.Table("Stored at", "State", "Topic", "Reason", "Error", "Keys", "Body")
	t.Empty = v.Empty("No dead letter is in this state.", "", "reason", "topic", "error_kind", "id", "key", "tag", "from", "until")
	t.Selection = ui.Selection{Name: "letter", All: v.T("Select all on this page"), Fields: []ui.Field{v.Hidden("state"), {Name: "selected", Value: "1"}}}
	for i := range list.Items {
		d := &list.Items[i]
		t.Add(v.messageLink(&d.Message), v.letterBadge(d.State), topicName(d.OriginTopic), kit.Text(v.Named(reasons, d.Reason)).WithNote(ui.Clip(previewBytes, d.Client)),
			kit.Text(ui.Clip(2*previewBytes, d.Error)), keysOf(&d.Message), v.preview(&d.Message))
		t.Selection.Rows = append(t.Selection.Rows, ui.Option{Value: letterName(d.Ref), Text: v.T("Select %s", ui.Clip(previewBytes, cmp.Or(d.ID, d.OffsetID)))})
	}
	filtered := func(verb, format string) string {
		return kit.With(at("dead-letters", group, verb)+"?"+v.r.URL.RawQuery, "cursor", "", "reasons", "", "resends", "", "format", format)
	}
	if len(list.Items) > 0 || list.Next != "" {
		if !slices.ContainsFunc(list.Items, func(d deadletters.DeadLetter) bool { return d.Hidden }) {
			p.Actions = append(p.Actions, v.Link("Export CSV", filtered("export", "csv")), v.Link("Export JSON", filtered("export", "jsonl")))
			csv, lines := v.Link("Export selected as CSV", at("dead-letters", group, "export")), v.Link("Export selected as JSON", at("dead-letters", group, "export"))
			csv.Format, lines.Format = "csv", "jsonl"
			t.Selection.Buttons = append(t.Selection.Buttons, csv, lines)
		}
		changes := v.may(admission.Redeliver) && len(list.Missing) == 0
		if changes && v.letterState() == string(letters.New) {
			p.Actions = append(p.Actions, v.Link("Dismiss", filtered("dismiss", "")))
			t.Selection.Buttons = append(t.Selection.Buttons, v.Link("Dismiss selected", at("dead-letters", group, "dismiss")))
		}
		if changes && !resending && v.DeadLetters.CanResend(v.caller, group) {
			p.Actions = append(p.Actions, v.button(admission.Redeliver, ui.Accent, "Send again", filtered("resend", "")))
			t.Selection.Buttons = append(t.Selection.Buttons, v.Link("Send selected again", at("dead-letters", group, "resend")))
		}
	}
	return []ui.Block{v.missing(list.Missing, t), v.Continued(t, list.Next, 0)}
}

// resends shows the progress of a group's latest resends.
func (v *view) resends(group string) ui.Block {
	jobs, err := v.DeadLetters.Resends(v.ctx, v.caller, group)
	if err != nil {
		return v.errorBlock(err)
	}
	if len(jobs) == 0 {
		return nil
	}
	t := v.Table("Started", "State", "Progress", "Sent", "Failed", "Actions")
	for _, j := range kit.Paged(v.Kit, t, "resends", kit.FewRows, jobs) {
		share, state, stop := min(float64(j.Examined)/float64(max(j.Total, 1)), 1), v.Badge(ui.Bad, "Failed"), ui.Link{}
		switch j.State {
		case deadletters.ResendRunning:
			state, stop = v.Badge(ui.Accent, "Running"), v.button(admission.Redeliver, "", "Stop sending", kit.With(at("dead-letters", group, "stop"), "id", j.ID))
		case deadletters.ResendDone:
			share, state = 1, v.Badge(ui.Good, "Done")
		case deadletters.ResendCancelled:
			state = v.Badge(ui.Neutral, "Stopped")
		}
		t.Add(kit.Text(v.Relative(j.Started)).WithNote(j.By), state.WithNote(cmp.Or(j.Waiting, j.Problem)), ui.Cell{Text: kit.Percent(share), Share: &share},
			kit.Number(j.Sent), kit.Number(j.Failed), kit.Buttons(stop))
	}
	return v.Card("Sending again", t)
}

// resending reports whether a resend of a group runs, so that another one would be refused.
func (v *view) resending(group string) bool {
	jobs, _ := v.DeadLetters.Resends(v.ctx, v.caller, group) // resends shows the error
	return slices.ContainsFunc(jobs, func(j deadletters.Resend) bool { return j.State == deadletters.ResendRunning })
}

func (v *view) exportDeadLetters() (*ui.Page, error) {
	format := cmp.Or(v.Param("format"), "csv")
	selection := deadletters.DeadLetterSelection{DeadLetterFilter: v.deadLetterFilter(), Letters: v.selectedLetters()}
	if v.BadInput != nil {
		return nil, v.BadInput
	}
	file := v.download("dead-letters-" + dotted("group", v.name()) + "." + format)
	err := v.DeadLetters.ExportDeadLetters(v.r.Context(), v.caller, v.name(), selection, format, file)
	if err == nil {
		_, err = file.Write(nil) // an empty export is a file too
	}
	if err != nil && file.begun {
		panic(http.ErrAbortHandler) // so that the browser does not take a part for the whole
	}
	return nil, err
}
