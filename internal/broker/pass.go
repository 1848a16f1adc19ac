package broker

import (
	"github.com/metaqio/metaq/internal/broker/delivery/match"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// pass combines the non-blocking parts of the features, which share one Tx.
type pass struct {
	tx     *store.Tx
	picker *match.Picker
	limit  *ratelimiter.Pass
	send   *sending.Pass
	pull   *pulling.Pass
	pop    *popping.Pass
	txn    *transactions.Pass
}

func (b *Broker) newPass() pass {
	tx := b.store.NewTx()
	picker, send := match.NewPicker(b.store, tx), b.sending.In(tx)
	limit := b.throttle.NewPass(tx)
	tx.SetLimits(limit)
	return pass{tx, picker, limit, send, b.pulling.In(tx, picker), b.popping.In(tx, picker), b.transactions.In(tx, send)}
}

// begin takes the state lock. Changes go into batch.
func (p *pass) begin(batch *shard.Batch) {
	p.tx.Begin(batch)
	p.limit.Begin()
	p.picker.Scanned = 0
}

// finish releases the state lock and returns the batch, which has to be submitted unless it is empty.
func (p *pass) finish() *shard.Batch {
	p.pop.Flush()
	p.txn.Flush()
	return p.tx.Finish()
}
