package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/producer"
	"github.com/metaqio/metaq/internal/storage/view/producertxn"
	"github.com/metaqio/metaq/message"
)

// This is the shard's side of Kafka's transactions. Package kafkatxn has the coordinator.

var (
	// The producer repeats the batch, and the coordinator then tells it why the transaction has ended.
	errTransactionEnded   = refusal.New(refusal.Unavailable, "the batch's transaction has just ended")
	errOutsideTransaction = refusal.New(refusal.NoTransaction, "the producer has an open transaction, and the batch is not marked as transactional")
)

// checkTransaction refuses a batch that its topic or its producer's transaction does not allow.
func (l *Loop) checkTransaction(t *store.Topic, r *AppendRequest) error {
	view, txn := l.b.store.Transactions, r.Transaction
	if txn == nil {
		if r.Sequence != nil && view.Open(r.Sequence.Producer) != nil {
			return errOutsideTransaction
		}
		return nil
	}
	limit, _ := sending.MaxTransactionTime(t.Config.Attributes) // it was checked when it was set
	switch timeout := time.Duration(txn.Timeout) * time.Millisecond; {
	case view.HasEnded(txn.Producer, txn.Serial):
		return errTransactionEnded
	case l.b.windows.Of(t.Name) != nil:
		return refusal.New(refusal.IllegalOperation, "topic %s takes no transactions, because its deduplication would drop the repeat of an aborted record", r.Topic)
	case limit == 0:
		return refusal.New(refusal.IllegalOperation, "topic %s takes no transactions (attribute %s)", r.Topic, sending.AttributeMaxTransactionTime)
	case timeout > limit:
		return refusal.New(refusal.IllegalOperation, "transaction.timeout.ms is %s, and topic %s allows %s (attribute %s)",
			units.FormatDuration(timeout), r.Topic, units.FormatDuration(limit), sending.AttributeMaxTransactionTime)
	}
	return nil
}

// addToTransaction adds the messages of a batch from an index on to the request's transaction, if it has one. They are synced with any
// durability: nobody could tell at the commit that a power cut has taken some, and Flink relies on them long before the commit.
func (r *AppendRequest) addToTransaction(b *shard.Batch, first int) {
	if r.Transaction != nil {
		b.Sync = true
		b.CommandWithOffset(&entry.TransactionBatch{ProducerTransaction: *r.Transaction, Topic: r.Topic, Queue: r.Queue, Count: int32(len(b.Msgs) - first)}, first)
	}
}

// isAborted reports whether an offset is aborted, as that of a batch is which the end of its transaction has overtaken.
func (b *Broker) isAborted(topic string, queue int32, offset message.QueueOffset) bool {
	w, ok := b.store.Window(topic, queue)
	return ok && w.Queue.Isolation().IsAborted(offset)
}

// EndRequest ends a transaction in a shard.
type EndRequest struct {
	entry.EndProducerTransaction
	Offsets []pulling.SetRequest // of a commit
}

// Ended is the result of an [EndRequest].
type Ended struct {
	WasOpen bool
	Reset   []string // groups whose offsets were not stored, because an operator has reset them meanwhile
}

// EndProducerTransaction stores the end of a transaction and its offsets in one synced entry. A repeated request has no effect, so it cannot
// overwrite later offsets.
func (b *Broker) EndProducerTransaction(ctx context.Context, r *EndRequest) (out Ended, err error) {
	if err := b.ending.Lock(ctx, r.Producer); err != nil {
		return out, err
	}
	defer b.ending.Unlock(r.Producer)
	b.store.Shard.RLock()
	open, repeated := b.store.Transactions.Open(r.Producer), b.store.Transactions.HasEnded(r.Producer, r.Serial)
	b.store.Shard.RUnlock()
	if repeated {
		return out, nil
	}
	if err := b.RequireFormat(ctx, entry.FormatProducerTransactions); err != nil {
		return out, err
	}
	out.WasOpen = open != nil
	out.Reset, err = b.pulling.ApplyOffsets(ctx, r.Offsets, &r.EndProducerTransaction)
	return out, err
}

// OpenTransaction describes a transaction that has messages in a shard.
type OpenTransaction struct {
	entry.ProducerTransaction
	Began    int64 // ms, when the first of them was stored
	Messages int64
	Queues   []producertxn.Key // in order
}

// ProducerTransaction returns the transaction that a producer has open in this replica.
func (b *Broker) ProducerTransaction(producer int64) (_ entry.ProducerTransaction, ok bool) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	if t := b.store.Transactions.Open(producer); t != nil {
		return t.ProducerTransaction, true
	}
	return entry.ProducerTransaction{}, false
}

// ProducerTransactions describes the open transaction of a producer, or all for the producer 0.
func (b *Broker) ProducerTransactions(producer int64) (list []OpenTransaction) {
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	describe := func(t *producertxn.Transaction) {
		queues := slices.SortedFunc(t.Queues(), func(a, b producertxn.Key) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Queue, b.Queue))
		})
		list = append(list, OpenTransaction{t.ProducerTransaction, t.Began, t.Messages, queues})
	}
	if producer == 0 {
		for t := range b.store.Transactions.All() {
			describe(t)
		}
	} else if t := b.store.Transactions.Open(producer); t != nil {
		describe(t)
	}
	return list
}

// ProducerState is what a queue knows of an idempotent or transactional producer.
type ProducerState struct {
	producer.State
	FirstOpen message.QueueOffset // of its open transaction in the queue, or -1
}

// Producers lists the producers of a queue.
func (b *Broker) Producers(c *Caller, q QueueRef) (list []ProducerState, _ error) {
	tx := b.store.Begin()
	defer tx.Unlock()
	if err := tx.Admit(&c.Identity, admission.Lookup, admission.Topic.Named(q.Topic)); err != nil {
		return nil, err
	}
	if _, err := q.find(tx); err != nil {
		return nil, err
	}
	for _, state := range b.producers.InQueue(q.Topic, q.Queue) {
		list = append(list, ProducerState{state, b.store.Transactions.Open(state.Producer).FirstOffset(producertxn.Key{Topic: q.Topic, Queue: q.Queue})})
	}
	return list, nil
}

// StableEnd returns the first offset of an open transaction in a queue, or else the queue's end.
func (b *Broker) StableEnd(topic string, queue int32) message.QueueOffset {
	tx := b.store.Begin()
	defer tx.Unlock()
	if q := tx.Find([]byte(topic)).Queue(queue); q != nil {
		return q.StableEnd()
	}
	return 0
}
