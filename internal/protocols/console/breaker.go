package console

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

var breakerEvents = map[string]kit.Phrase{breaker.Tripped: "Tripped", breaker.Recovered: "Recovered", breaker.Opened: "Opened", breaker.Closed: "Closed"}

func (v *view) breakerState(b *sample.Breaker) ui.Cell {
	switch {
	case b.State == sample.BreakerClosed:
		return v.Badge(ui.Good, "Closed")
	case b.State == sample.BreakerFailing:
		return v.Badge(ui.Warn, "Failing").WithNote(v.T("Delivery goes on"))
	case b.State == sample.BreakerProbing:
		return v.Badge(ui.Warn, "Probing").WithNote(v.T("A few messages pass"))
	case b.Since.IsZero():
		return v.Badge(ui.Bad, "Delivery held").WithNote(v.T("By an operator"))
	}
	return v.Badge(ui.Bad, "Delivery held").WithNote(v.T("Next probe: %s", v.Relative(b.NextProbe)))
}

func (v *view) failedShare(failed, delivered int64) ui.Cell {
	if delivered == 0 {
		return kit.Figure("")
	}
	return kit.Figure(kit.Count(failed) + " / " + kit.Count(delivered))
}

func (v *view) breakerTable(list []sample.Breaker) *ui.Table {
	t := v.Table("Group", "Shard", "State", "Since", "Failed first deliveries", "Failed probes")
	for _, b := range kit.Paged(v.Kit, t, "breakers", kit.CardRows, list) {
		since := kit.Text("")
		if !b.Since.IsZero() {
			since = v.When(b.Since)
		}
		t.Add(groupLink(b.Group), kit.Text(b.Shard), v.breakerState(&b), since, v.failedShare(b.Failed, b.Delivered), kit.Number(b.Probes))
	}
	return t
}

// breaker returns the card of a group's circuit breaker and, unless the breaker is closed, a notice.
func (v *view) breaker(group string) (notice, card ui.Block) {
	b, err := v.Limits.Breaker(v.ctx, v.caller, group)
	if err != nil {
		return nil, v.errorBlock(err)
	}
	keepOpen := v.buttonIf(v.may(admission.Change) && !b.KeptOpen, "", "Hold delivery", at("groups", group, "hold"))
	c := v.Card("Breaker", v.Note("When most first deliveries fail, an alarm is raised. With the attribute breaker.mode=hold, delivery is also held."))
	switch {
	case b.Caveats.Breaker != "":
		c.Blocks[0] = ui.Note(v.caveat(b.Caveats.Breaker))
	case b.Mode == breaker.ModeHold:
		c.Blocks[0] = v.Note("When most first deliveries fail, an alarm is raised, and delivery is held until a probe succeeds.")
	}
	tripped := slices.DeleteFunc(b.Shards, func(s sample.Breaker) bool { return s.State == sample.BreakerClosed })
	if len(tripped) > 0 {
		n := ui.Notice{Tone: ui.Warn, Title: v.T("Most deliveries fail"), Text: v.T("Delivery goes on, so messages may become dead letters."), Actions: []ui.Link{keepOpen}}
		if tripped[0].State != sample.BreakerFailing {
			n.Title, n.Text = v.T("Delivery held"), v.T("The breaker is open. Messages wait in their queues, and keep their attempts.")
			if b.Caveats.Hold != "" {
				n.Text = v.caveat(b.Caveats.Hold)
			}
			n.Actions = []ui.Link{v.button(admission.Change, "", "Resume delivery", at("groups", group, "resume"))}
		}
		notice, c.Blocks = n, append(c.Blocks, v.breakerTable(tripped))
	}
	if len(b.History) > 0 {
		t := v.Table("Time", "Shard", "Event", "User", "Failed first deliveries")
		for _, e := range kit.Paged(v.Kit, t, "events", kit.CardRows, b.History) {
			t.Add(v.When(e.At), kit.Text(e.Shard), kit.Text(v.Named(breakerEvents, e.What)), kit.Text(e.User), v.failedShare(e.Failed, e.Delivered))
		}
		c.Blocks = append(c.Blocks, t)
	}
	return notice, c.With(keepOpen)
}

func (v *view) openBreaker() (*action, error) {
	b, err := v.Limits.Breaker(v.ctx, v.caller, v.name())
	return &action{
		title: v.T("Hold delivery"), subject: v.shownName(), back: at("groups", v.name()), danger: true,
		effect:  v.T("Opens the breaker: the group gets no messages until you resume delivery. Messages wait in their queues, and keep their attempts."),
		undo:    v.T("Resume delivery"),
		do:      func() error { return v.Limits.OperateBreaker(v.ctx, v.caller, v.name(), true) },
		preview: []ui.Block{v.caveatNotice(b.Caveats.Hold)},
	}, err
}

func (v *view) closeBreaker() (*action, error) {
	return &action{
		title: v.T("Resume delivery"), subject: v.shownName(), back: at("groups", v.name()),
		effect: v.T("Closes the breaker in all shards. It trips again if most first deliveries still fail."),
		undo:   v.T("Hold delivery"),
		do:     func() error { return v.Limits.OperateBreaker(v.ctx, v.caller, v.name(), false) },
	}, errorOf(v.Limits.Breaker(v.ctx, v.caller, v.name()))
}
