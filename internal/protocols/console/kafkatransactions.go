package console

import (
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

var kafkaTransactionStates = map[string]kit.Phrase{kafkatxn.ShownOpen: "Undecided", kafkatxn.ShownCommitting: "Committing", kafkatxn.ShownAborting: "Aborting"}

// kafkaTransactionTable lists the oldest open transactions of Kafka's producers; nil if there are none.
func (v *view) kafkaTransactionTable() (_ ui.Block, missing []string, _ error) {
	list, err := v.Deferred.KafkaTransactions(v.ctx, v.caller, manage.Paging{Limit: kit.PageRows})
	if err != nil || len(list.Items) == 0 {
		return nil, list.Missing, err
	}
	t := v.Table("Transactional ID", "State", "Topics", "Began at", "Times out at", "Actions")
	for i := range list.Items {
		txn := &list.Items[i]
		var abort ui.Link
		if txn.State == kafkatxn.ShownOpen {
			abort = v.abortButton(txn.ID)
		}
		t.Add(kit.Mono(ui.Clip(previewBytes, txn.ID)).WithNote(txn.User), kit.Text(v.T(kafkaTransactionStates[txn.State])),
			kit.Text(strings.Join(shownTopics(txn.Topics), ", ")).WithNote(v.T("%s sent", kit.Count(txn.Messages))), v.When(txn.Began), v.When(txn.Deadline), kit.Buttons(abort))
	}
	t.Summary = v.LeftOut(list.Total - len(list.Items))
	return v.Card("Kafka transactions", v.Note("Consumers of these topics wait for each transaction in the queues that it has written to."), t), list.Missing, nil
}

func (v *view) abortButton(id string) ui.Link {
	return v.button(admission.Intervene, ui.Bad, "Abort", kit.With(at("kafka-transactions", "abort"), "id", id))
}

func (v *view) abortKafkaTransaction() (*action, error) {
	txn, err := v.Deferred.KafkaTransaction(v.ctx, v.caller, v.Param("id"))
	ref := kafkatxn.Ref{ID: txn.ID, Began: txn.Began}
	if began, invalid := time.Parse(time.RFC3339Nano, v.Param("began")); invalid == nil {
		ref.Began = began
	}
	if refusal.Is(err, refusal.NoTransaction) || err == nil && !ref.Began.Equal(txn.Began) {
		err = v.conflict("This transaction has ended.", "Go back and look at the current state.")
	}
	return &action{
		title: v.T("Abort"), subject: ref.ID, back: at("transactions"), danger: true, undo: v.T("This cannot be undone."),
		effect:  v.T("The transaction's messages are never delivered, and its consumers go on. A Flink job whose checkpoint has the transaction does not send them again."),
		preview: []ui.Block{kit.Panel(ui.Facts{v.Fact("Began at", v.When(txn.Began)), v.Fact("Topics", kit.Text(strings.Join(shownTopics(txn.Topics), ", ")))})},
		fields:  []ui.Field{{Name: "began", Value: ref.Began.Format(time.RFC3339Nano), Type: "hidden"}},
		do:      func() error { return v.Deferred.AbortKafkaTransaction(v.ctx, v.caller, ref) },
	}, err
}

// heldByTransaction names the transaction that a group has waited for longest, if that is at least minAge ms.
func (v *view) heldByTransaction(g *manage.Group, minAge int64) ui.Block {
	queues := oldestFirst(g.Queues)
	i := slices.IndexFunc(queues, func(q manage.Progress) bool { return q.HeldBy != "" && q.LagMillis >= minAge })
	if i < 0 {
		return nil
	}
	q := &queues[i]
	return ui.Notice{
		Tone: ui.Warn, Title: v.T("This group waits for the Kafka transaction of %s.", ui.Clip(previewBytes, q.HeldBy)),
		Text:    v.T("It is open in queue %s of %s. The group goes on when its producer commits, or when it is aborted.", queueName(q.Shard, q.Queue), names.ShownTopic(q.Topic)),
		Actions: []ui.Link{v.Link("Transactions", at("transactions")), v.abortButton(q.HeldBy)},
	}
}
