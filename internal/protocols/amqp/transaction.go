package amqp

import (
	"cmp"
	"errors"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// The limits of a transaction, whose messages wait in memory.
const (
	maxTransactionMessages = 100_000
	maxTransactionSizes    = 8 // times max-message-bytes
)

// transaction is what a channel has published and settled since its last commit.
type transaction struct {
	messages []*publication
	bytes    int
	settled  []settlement
}

var errNotTransactional = refuse(wire.PreconditionFailed, "channel is not transactional")

func (t *transaction) add(p *publication, maxMessageBytes int) error {
	t.messages, t.bytes = append(t.messages, p), t.bytes+len(p.body)+len(p.content.Properties.Bytes())
	if limit := maxTransactionSizes * maxMessageBytes; t.bytes > limit || len(t.messages) > maxTransactionMessages {
		return refuse(wire.PreconditionFailed, "a transaction may have %d messages and %d bytes, which is %d times max-message-bytes",
			maxTransactionMessages, limit, maxTransactionSizes)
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

// commit stores the messages and then the acknowledgements. As in RabbitMQ, a commit that fails may have stored some of them.
func (ch *channel) commit() error {
	t := ch.transaction
	if t == nil {
		return errNotTransactional
	}
	var failure error
	for _, p := range t.messages {
		ch.publish(p, func(err error) { failure = cmp.Or(failure, err) })
	}
	t.messages, t.bytes = nil, 0
	ch.awaitStored()
	if errors.Is(failure, queues.ErrFull) {
		return refuse(wire.PreconditionFailed, "partial tx completion: %v", failure)
	} else if failure != nil {
		return failure
	}
	for _, s := range t.settled {
		ch.store(s)
	}
	t.settled = nil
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
