package records

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Transfer stores messages from a source in one entry with the records that say how far the source is stored. Spools, salvage, imports and
// resends use it, so any leader may repeat their requests.
//
// A shard has one transfer at a time, and binds its entries to one term. The records that a transfer reads therefore reflect all earlier entries.
type Transfer struct {
	Tx *store.Tx // its Batch is the next entry

	records *Store
	term    uint64
	pending chan struct{} // closed when the outcome of the last entry is known; nil before the first
	ended   bool
}

// BeginTransfer waits for the previous transfer and for the outcome of its last entry. Call End afterwards.
func (s *Store) BeginTransfer(ctx context.Context) (*Transfer, error) {
	t := &Transfer{Tx: s.store.NewTx(), records: s}
	select {
	case t.pending = <-s.transfers:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if err := t.begin(ctx); err != nil {
		t.End()
		return nil, err
	}
	return t, nil
}

func (t *Transfer) begin(ctx context.Context) error {
	if t.pending != nil {
		select {
		case <-t.pending:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	st := t.records.store
	if t.term, t.Tx.Batch = st.Term(), new(shard.Batch); t.term == 0 && st.Replicated() { // the term is read before the views
		return refusal.ErrFollower
	}
	return st.Allow(entry.KindPutRecord)
}

// End lets the next transfer begin, and drops what is not committed. It may be called twice.
func (t *Transfer) End() {
	if !t.ended {
		t.ended = true
		t.records.transfers <- t.pending
	}
}

// Uninterrupted returns a context for further writes of the transfer. It is bound to the term and never ends, so their outcome is known before End.
func (t *Transfer) Uninterrupted(ctx context.Context) context.Context {
	return t.records.store.InTerm(context.WithoutCancel(ctx), t.term)
}

// Full reports whether the entry has to be committed before so many more bytes are added.
func (t *Transfer) Full(bytes int) bool {
	b := t.Tx.Batch
	return !b.Empty() && len(b.Records)+len(b.Commands)+bytes > t.records.store.Shard.MaxBatch()
}

// Fill calls add with the state lock held. add puts messages into the entry, and must not block.
func (t *Transfer) Fill(add func() error) error {
	t.Tx.Begin(t.Tx.Batch)
	defer t.Tx.Unlock()
	return add()
}

// Commit stores the entry with the changes, unless both are empty, and begins the next entry. Conditions of changes are not checked.
// If ctx ends first, the entry may be stored all the same.
func (t *Transfer) Commit(ctx context.Context, changes ...Change) error {
	tx := t.Tx
	defer func() { tx.Batch = new(shard.Batch) }()
	for _, c := range changes {
		if err := c.check(); err != nil {
			return err
		}
		tx.Batch.Command(&c.put)
	}
	if tx.Batch.Empty() {
		return nil
	}
	pending := make(chan struct{})
	t.pending, tx.Batch.Done = pending, func(*shard.Batch) { close(pending) }
	tx.Begin(tx.Batch)
	tx.Durable = true
	return tx.Commit(t.records.store.InTerm(ctx, t.term))
}
