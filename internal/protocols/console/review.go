package console

import (
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

var requestFields = map[string]kit.Phrase{
	"owner": "Owner", "purpose": "Purpose", "rate": "Messages per second", "message_bytes": "Bytes per message", "members": "Members", "queues": "Queues",
	"retention_hours": "Retention in hours", "broadcast": "Broadcast", "deliveries_per_second": "Deliveries per second",
}

// requestCard shows what is applied for, and what it costs.
func (v *view) requestCard(a *approval.Application) *ui.Card {
	facts := ui.Facts{
		v.Fact("Owner", kit.Text(a.Owner)), v.Fact("Purpose", kit.Prose(a.Purpose)), v.Fact("Messages per second", kit.Number(a.Rate)),
		v.Fact("Bytes per message", kit.Number(a.MessageBytes)), v.Fact("Members", kit.Number(a.Members)),
	}
	orDefault := func(n int64) ui.Cell {
		if n == 0 {
			return kit.Text(v.T("As it is, or the server's default"))
		}
		return kit.Number(n)
	}
	switch a.Kind {
	case approval.Topic:
		facts = append(facts, v.Fact("Queues", orDefault(a.Queues)), v.Fact("Retention in hours", orDefault(a.RetentionHours)))
	case approval.Group:
		facts = append(facts, v.Fact("Broadcast", v.YesNo(a.Broadcast)))
	}
	cost := kit.Text(v.T("%s deliveries a second", kit.Amount(a.Cost.Deliveries))).WithNote(kit.Throughput(a.Cost.Bytes))
	if a.Kind == approval.Topic || a.Kind == approval.Producer {
		cost.Text = v.T("%s messages a second", kit.Amount(a.Cost.Deliveries))
	}
	facts = append(facts, v.Fact("Cost", cost))
	if a.Cost.LogBytes > 0 {
		facts = append(facts, v.Fact("On each replica", kit.Text(kit.Size(a.Cost.LogBytes)).WithNote(v.T("Bodies, before compression"))))
	}
	if a.Cost.ArchiveBytes > 0 {
		facts = append(facts, v.Fact("In the archive", kit.Text(kit.Size(a.Cost.ArchiveBytes)).WithNote(v.T("Bodies, before compression"))))
	}
	return v.Card("Request", facts)
}

// reviewBlocks say why an application needs a reviewer, and how it differs from what was approved or applied for before.
func (v *view) reviewBlocks(a *approval.Application) (blocks []ui.Block) {
	if !a.AwaitsReview() {
		return nil
	}
	if a.State == approval.Pending {
		for _, f := range a.Findings {
			blocks = append(blocks, ui.Notice{Tone: ui.Warn, Title: v.T("Rule %s asks for a review", f.Rule), Text: f.Problem, Facts: ui.Facts{v.Fact("Would pass", kit.Text(f.Passes))}})
		}
	}
	return append(blocks, v.differences("Changed while it waited", a.DifferencesFrom(a.Superseded)), v.differences("Changes to what is approved", a.Changes))
}

func (v *view) differences(title kit.Phrase, list []approval.Difference) ui.Block {
	if len(list) == 0 {
		return nil
	}
	t := v.Table("Field", "Before", "After")
	for _, d := range list {
		t.Add(kit.Text(v.Named(requestFields, d.Field)), v.requestValue(d.Field, d.From), v.requestValue(d.Field, d.To))
	}
	return v.Card(title, t)
}

func (v *view) requestValue(field, value string) ui.Cell {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case field == "broadcast":
		return v.YesNo(value == "true")
	case field == "purpose":
		return kit.Prose(value)
	case field != "owner" && err == nil:
		return kit.Text(kit.Count(n))
	}
	return kit.Text(value)
}

// usageCard compares what is approved with what is measured.
func (v *view) usageCard(a *approval.Application) ui.Block {
	if len(a.Usage) == 0 {
		return nil
	}
	t := v.Table("Field", "Declared", "Measured", "State")
	for _, u := range a.Usage {
		state := v.Badge(ui.Good, "Within the declaration")
		if u.Exceeded() {
			state = v.Badge(ui.Warn, "Exceeded")
		}
		t.Add(kit.Text(v.Named(requestFields, u.Field)), kit.Text(kit.Count(u.Declared)), kit.Text(kit.Amount(u.Measured)), state)
	}
	return v.Card("Declared and measured", t)
}

// review is a reviewer's decision. It shows the application, and its form names the version that it shows.
func (v *view) review(title, effect, undo kit.Phrase, comment ui.Field, decide func(approval.Kind, string, approval.Verdict) error) (*action, error) {
	a, err := v.chosenApplication()
	if err != nil {
		return nil, err
	}
	return &action{
		title: v.T(title), subject: applicationName(&a), back: applicationAt(a.Kind, a.Name), effect: v.T(effect), undo: v.T(undo),
		preview: slices.Concat(v.reviewBlocks(&a), []ui.Block{v.requestCard(&a)}),
		fields:  []ui.Field{{Name: "version", Value: a.Version, Type: "hidden"}, comment},
		do: func() error {
			seen := v.Param("version")
			if seen != "" && seen != a.Version && a.AwaitsReview() {
				return v.conflict("The application was changed after you opened it, so nothing was decided.", "Read it again below, and then decide.")
			}
			return decide(a.Kind, a.Name, approval.Verdict{Comment: v.Param("comment"), Version: seen})
		},
	}, nil
}

func (v *view) conflict(cause, next kit.Phrase) error {
	return &refusal.Error{Reason: refusal.Conflict, Text: v.T(cause), Next: v.T(next)}
}

func (v *view) approve() (*action, error) {
	return v.review("Approve", "Creates what was applied for. The services of its owner can use it at once.", "End the application.", v.Field("Comment", "comment", ""),
		func(kind approval.Kind, name string, verdict approval.Verdict) error {
			return errorOf(v.Approval.Approve(v.ctx, v.caller, kind, name, verdict))
		})
}

func (v *view) rejectApplication() (*action, error) {
	return v.review("Reject", "Refuses the application. The applicant sees your comment.", "Request approval again.", v.Field("Comment", "comment", "").Needed(),
		func(kind approval.Kind, name string, verdict approval.Verdict) error {
			return errorOf(v.Approval.Reject(v.ctx, v.caller, kind, name, verdict))
		})
}
