package console

import (
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var pendingLabels = map[manage.PendingKind]kit.Phrase{
	manage.PendingUnread: "Unread messages", manage.PendingLeased: "Unacknowledged messages", manage.PendingDelayed: "Delayed messages",
	manage.PendingHalf: "Open transactions", manage.PendingDead: "Dead letters", manage.PendingKept: "Messages that are kept after their consumption",
	manage.PendingPartitions: "Kafka partitions", manage.PendingWrites: "Write queues",
	manage.PendingUnforwarded: "Messages that are not forwarded", manage.PendingBinding: "Binding",
}

func (v *view) pendingFacts(plan manage.Plan) (facts ui.Facts) {
	for _, p := range plan.Pending[:min(len(plan.Pending), kit.PageRows)] {
		count, where := kit.Count(p.Count), p.Shard
		if p.More {
			count += "+"
		}
		if p.Group != "" {
			where += " · " + names.ShownGroup(p.Group)
		}
		if p.Binding != "" {
			where = strings.TrimPrefix(where+" · "+p.Binding, " · ")
		}
		facts = append(facts, v.Fact(pendingLabels[p.Kind], kit.Text(count).WithNote(where)))
	}
	return facts
}

// planOf shows what is pending in a topic, before the reader confirms.
func (v *view) planOf(topic string) ui.Block {
	if v.r.Method == http.MethodPost {
		return nil
	}
	plan, err := v.Manage.PlanChange(v.ctx, v.caller, topic, manage.PlanQuery{})
	if err != nil {
		return ui.Notice{Tone: ui.Warn, Title: v.T("What is pending cannot be counted now."), Text: err.Error()}
	}
	if len(plan.Pending) == 0 {
		return nil
	}
	return ui.Notice{Tone: ui.Warn, Title: v.T("This is still pending in the topic."), Facts: v.pendingFacts(plan)}
}

func (v *view) discardField() ui.Field {
	return v.Toggle("Discard what is pending", "discard", false).WithHint(v.T("Otherwise a change that would strand messages is refused."))
}

func (v *view) isOn(toggle string) bool {
	on := v.Flag(toggle)
	return on != nil && *on
}

func (v *view) purgeTopic() (*action, error) {
	t, err := v.Manage.Topic(v.ctx, v.caller, v.name())
	return v.confirmByName(&action{
		title: v.T("Purge topic"), subject: v.shownName(), back: at("topics", t.Name), preview: []ui.Block{v.missing(t.Missing), v.planOf(t.Name)},
		effect: v.T("Deletes the stored messages (%s). The topic, its offsets, unacknowledged, delayed and half messages, and dead letters stay. An open Kafka transaction refuses the purge.",
			kit.Count(t.Messages)),
		undo: v.T("This cannot be undone."),
		do:   func() error { return errorOf(v.Manage.PurgeTopic(v.ctx, v.caller, t.Name)) },
	}), err
}
