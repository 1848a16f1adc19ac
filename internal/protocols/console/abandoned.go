package console

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// abandonedTable lists the oldest abandoned transactions; nil if there are none.
func (v *view) abandonedTable() ui.Block {
	list, err := v.Deferred.AbandonedTransactions(v.ctx, v.caller, manage.Paging{Limit: kit.PageRows})
	if err != nil {
		return v.errorBlock(err)
	} else if len(list.Items) == 0 {
		return nil
	}
	t := v.Table("Message", "Topic", "Producer group", "Given up at", "Actions")
	for _, m := range list.Items {
		address := at("transactions", m.Shard, kit.Digits(m.Position))
		t.Add(pendingMessageCell(m.Ref, m.ID, m.Keys), topicName(m.Topic).To(v.existingAt("topic", m.Topic)), groupName(m.Group), v.When(m.Abandoned),
			kit.Buttons(v.button(admission.Intervene, "", "Check again", address+"/resume"), v.button(admission.Intervene, ui.Bad, "Dismiss", address+"/dismiss")))
	}
	t.Summary = v.LeftOut(list.Total - len(list.Items))
	return v.Card("Abandoned transactions", v.Note("Their producers have not answered. No consumer gets these messages unless they are checked again and committed."), t)
}

func (v *view) resumeTransaction() (*action, error) {
	m, err := v.chosenMessage()
	return &action{
		title: v.T("Check again"), subject: m.ID, back: at("transactions"), undo: v.T("Roll the transaction back."),
		effect: v.T("Opens the transaction again. Its producer is asked for the decision, or you can decide it."),
		do:     func() error { return v.Deferred.ResumeTransaction(v.ctx, v.caller, m.Ref) },
	}, err
}

func (v *view) dismissTransaction() (*action, error) {
	m, err := v.chosenMessage()
	return &action{
		title: v.T("Dismiss"), subject: m.ID, back: at("transactions"), danger: true, undo: v.T("Until retention deletes the message, metaq txn resume opens it again."),
		effect: v.T("Takes the transaction out of the list and the alarm. No consumer gets its message."),
		do:     func() error { return v.Deferred.DismissTransaction(v.ctx, v.caller, m.Ref) },
	}, err
}
