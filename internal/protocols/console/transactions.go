package console

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/operations/history"
	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

func (v *view) transactions() (*ui.Page, error) {
	list, err := v.Manage.Transactions(v.ctx, v.caller, manage.TransactionQuery{Paging: v.paging(), Group: v.param("group")})
	if err != nil {
		return nil, err
	}
	t := v.table("Message", "Topic", "Producer group", "Stored at", "Checks", "Actions")
	t.Empty = v.empty("No transaction is open. One appears here from its half message until its producer decides.", "metaq txn list", "group")
	for _, m := range list.Items {
		address := at("transactions", m.Shard, digits(m.Position))
		t.Add(heldMessage(m.Ref, m.ID, m.Keys), topicLink(m.Topic), text(m.Group).Noting(v.T("%s connected", count(m.Online))), v.when(m.Stored), number(m.Checks),
			buttons(v.button(admission.Intervene, "", "Commit", address+"/commit"), v.button(admission.Intervene, ui.Bad, "Roll back", address+"/rollback")))
	}
	return v.livePage("Transactions", "Half messages whose producers have not decided yet.").Add(v.missing(list.Missing, t),
		ui.Tiles{v.tile("Open transactions", history.Transactions, "", float64(v.sample.Totals.Transactions), amount)},
		panel(v.filters(v.field("Producer group", "group", "")), v.continued(t, list.Next, 0))), nil
}

func (v *view) commit() (*action, error) {
	return v.endTransaction(true, "Commit", "Delivers the message to %s. Check first that the producer's own transaction was committed.")
}

func (v *view) rollBack() (*action, error) {
	return v.endTransaction(false, "Roll back", "The message will never reach %s. Check first that the producer's own transaction was rolled back.")
}

func (v *view) endTransaction(commit bool, title, effect phrase) (*action, error) {
	ref, err := v.ref()
	if err != nil {
		return nil, err
	}
	m, err := v.Manage.Transaction(v.ctx, v.caller, ref)
	return &action{
		title: v.T(title), subject: m.ID, back: at("transactions"), danger: true, effect: v.T(effect, m.Topic), undo: v.T("This cannot be undone."),
		do: func() error { return v.Manage.EndTransaction(v.ctx, v.caller, ref, commit) },
	}, err
}
