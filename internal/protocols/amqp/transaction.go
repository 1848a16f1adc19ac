package amqp

import (
	"cmp"
	"errors"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// maxTransactionMessages bounds a transaction, whose messages wait in memory. See also maxUnfinishedSizes.
const maxTransactionMessages = 100_000

// transaction is what a channel has published and settled since its last commit.
type transaction struct {
	messages []*publication
	settled  []settlement
}

var errNotTransactional = refuse(wire.PreconditionFailed, "channel is not transactional")

func (t *transaction) add(p *publication) error {
	t.messages = append(t.messages, p)
	if len(t.messages) > maxTransactionMessages {
		return refuse(wire.PreconditionFailed, "a transaction may have %d messages", maxTransactionMessages)
	}
	return nil
}

func (ch *channel) beginTransactions() error {
	if ch.confirms {
		return refuse(wire.PreconditionFailed, "cannot switch from confirm to tx mode")
	}
	ch.transaction = cmp.Or(ch.transaction, &transaction{})
	return ch.reply(false, &wire.TxSelectOK{})
}

// commit stores the messages with the acknowledgements, and then the rejections. If it fails, the channel ends and requeues what is left.
func (ch *channel) commit() error {
	t := ch.transaction
	if t == nil {
		return errNotTransactional
	}
	var messages []queues.Routed
	var acknowledged []*unsettled
	for _, p := range t.messages {
		p.finish()
		ch.returnIfUnroutable(p)
		messages = append(messages, p.routed)
	}
	for _, s := range t.settled {
		if s.outcome == queues.Acknowledge {
			acknowledged = append(acknowledged, s.deliveries...)
		}
	}
	if err := ch.openPublisher().Commit(messages, deliveriesOf(acknowledged)); errors.Is(err, queues.ErrFull) {
		return refuse(wire.PreconditionFailed, "partial tx completion: %v", err)
	} else if err != nil {
		return err
	}
	ch.transaction = &transaction{}
	for _, p := range t.messages {
		p.release()
	}
	ch.returnCredit(acknowledged)
	for _, s := range t.settled {
		if s.outcome != queues.Acknowledge {
			ch.store(s)
		}
	}
	ch.awaitStored()
	return ch.reply(false, &wire.TxCommitOK{})
}

func (ch *channel) rollback() error {
	if ch.transaction == nil {
		return errNotTransactional
	}
	ch.abandonTransaction()
	ch.transaction = &transaction{}
	return ch.reply(false, &wire.TxRollbackOK{})
}

// abandonTransaction drops the messages of the transaction, and makes its deliveries unsettled again.
func (ch *channel) abandonTransaction() {
	t := ch.transaction
	if t == nil {
		return
	}
	ch.transaction = nil
	for _, p := range t.messages {
		p.release()
	}
	var all []*unsettled
	for _, s := range t.settled {
		all = append(all, s.deliveries...)
	}
	ch.restore(all)
}
