package console

import (
	"slices"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
)

func (v *view) transactions() (*ui.Page, error) {
	list, err := v.Deferred.Transactions(v.ctx, v.caller, deferred.TransactionQuery{Paging: v.paging(), Group: v.Param("group")})
	if err != nil {
		return nil, err
	}
	prepared, err := v.branchTable()
	if err != nil {
		return nil, err
	}
	ofKafka, missing, err := v.kafkaTransactionTable()
	if err != nil {
		return nil, err
	}
	t := v.Table("Message", "Topic", "Producer group", "Stored at", "Checks", "Actions")
	t.Empty = v.Empty("No half message waits. One appears here from its send until its producer decides.", "metaq txn list", "group")
	for _, m := range list.Items {
		address := at("transactions", m.Shard, kit.Digits(m.Position))
		t.Add(pendingMessageCell(m.Ref, m.ID, m.Keys), topicLink(m.Topic), groupName(m.Group).WithNote(v.T("%s connected", kit.Count(m.Online))), v.When(m.Stored), kit.Number(m.Checks),
			kit.Buttons(v.button(admission.Intervene, "", "Commit", address+"/commit"), v.button(admission.Intervene, ui.Bad, "Roll back", address+"/rollback")))
	}
	missing = slices.Compact(slices.Sorted(slices.Values(append(missing, list.Missing...))))
	return v.LivePage("Transactions", "Half messages, XA branches and Kafka transactions that wait for a decision.").Add(v.missing(missing, t),
		ui.Tiles{v.tile("Half messages", history.Transactions, "", float64(v.sample.Totals.Transactions), kit.Amount)}, v.abandonedTable(), ofKafka, prepared,
		kit.Panel(v.Filters(v.Field("Producer group", "group", "")), v.Continued(t, list.Next, 0))), nil
}

func (v *view) commit() (*action, error) {
	return v.endTransaction(true, "Commit", "Delivers the message to %s. Check first that the producer's own transaction was committed.")
}

func (v *view) rollBack() (*action, error) {
	return v.endTransaction(false, "Roll back", "The message will never reach %s. Check first that the producer's own transaction was rolled back.")
}

func (v *view) endTransaction(commit bool, title, effect kit.Phrase) (*action, error) {
	ref, err := v.ref()
	if err != nil {
		return nil, err
	}
	m, err := v.Deferred.Transaction(v.ctx, v.caller, ref)
	return &action{
		title: v.T(title), subject: m.ID, back: at("transactions"), danger: true, effect: v.T(effect, names.ShownTopic(m.Topic)), undo: v.T("This cannot be undone."),
		do: func() error { return v.Deferred.EndTransaction(v.ctx, v.caller, ref, commit) },
	}, err
}
