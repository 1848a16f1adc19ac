package console

import (
	"cmp"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (v *view) delayed() (*ui.Page, error) {
	list, err := v.Deferred.Timers(v.ctx, v.caller, deferred.TimerQuery{Paging: v.paging(), Topic: v.Param("topic")})
	if err != nil {
		return nil, err
	}
	t := v.Table("Message", "Topic", "Due", "Stored at", "Actions")
	t.Empty = v.Empty("No message waits for its time.", sendCommand("reminders")+" --property TIMER_DELAY_SEC=600", "topic")
	for _, m := range list.Items {
		t.Add(pendingMessageCell(m.Ref, m.ID, m.Keys), topicLink(m.Topic), v.When(m.Due), v.When(m.Stored),
			kit.Buttons(v.button(admission.Intervene, ui.Bad, "Recall", at("delayed", m.Shard, kit.Digits(m.Position), "recall"))))
	}
	return v.LivePage("Delayed messages", "Messages and retries that wait for their time, the next one first.").Add(v.missing(list.Missing, t),
		ui.Tiles{v.tile("Delayed messages", history.Timers, "", float64(v.sample.Totals.Timers), kit.Amount)},
		kit.Panel(v.Filters(v.Field("Topic", "topic", "")), v.Continued(t, list.Next, 0))), nil
}

// pendingMessageCell returns a cell that links to a message that is not in its queue yet.
func pendingMessageCell(ref manage.Ref, id, keys string) ui.Cell {
	return kit.Mono(ui.Clip(previewBytes, cmp.Or(id, kit.Digits(ref.Position)))).To(messageAt(ref)).WithNote(ui.Clip(previewBytes, keys))
}

func (v *view) recall() (*action, error) {
	ref, err := v.ref()
	if err != nil {
		return nil, err
	}
	m, err := v.Deferred.Timer(v.ctx, v.caller, ref)
	return &action{
		title: v.T("Recall"), subject: m.ID, back: at("delayed"), danger: true,
		effect: v.T("This message, due at %s, will never reach %s.", kit.Stamp(m.Due), names.ShownTopic(m.Topic)),
		undo:   v.T("This cannot be undone. Its producer has to send it again."),
		do:     func() error { return v.Deferred.RecallTimer(v.ctx, v.caller, ref) },
	}, err
}
