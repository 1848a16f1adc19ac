package stomp

import (
	"slices"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// The limits of a connection's open transactions together, which wait in memory.
const (
	maxTransactionFrames = 100_000
	maxTransactionSizes  = 8 // times max-message-bytes
)

// transaction is what the client has sent and decided since BEGIN.
type transaction struct {
	messages      []*publication
	decisions     []decision
	frames, bytes int
	isIncomplete  bool // one of its frames was refused
}

// transactions has the open transactions of a connection.
type transactions struct {
	open          map[string]*transaction
	frames, bytes int
	memory        *memory.Reservation
}

// of returns the transaction that a frame names, or nil.
func (ts *transactions) of(r *request) (*transaction, error) {
	id, named := r.Get("transaction")
	if named && ts.open[id] == nil {
		return nil, misspelt("Bad transaction", "Invalid transaction identifier: %.100q", id)
	} else if !named {
		return nil, nil
	}
	return ts.open[id], nil
}

// spoil keeps the transaction of a refused frame from being committed.
func (ts *transactions) spoil(r *request) {
	if t, _ := ts.of(r); t != nil && r.Command != frame.Begin {
		t.isIncomplete = true
	}
}

// remove ends a transaction, and releases its memory.
func (ts *transactions) remove(id string) {
	t := ts.open[id]
	delete(ts.open, id)
	ts.frames, ts.bytes = ts.frames-t.frames, ts.bytes-t.bytes
	ts.memory.Give(frameCopies * int64(t.bytes))
}

// extend counts a frame of a transaction. Its receipt says only that the transaction has it.
func (c *connection) extend(t *transaction, r *request) error {
	ts, size := &c.transactions, len(r.Body)
	for _, h := range r.Headers {
		size += len(h.Name) + len(h.Value)
	}
	t.frames, t.bytes, ts.frames, ts.bytes = t.frames+1, t.bytes+size, ts.frames+1, ts.bytes+size
	if limit := maxTransactionSizes * c.maxMessageBytes(); ts.bytes > limit || ts.frames > maxTransactionFrames {
		return refusal.New(refusal.InvalidParameter, "the transactions of a connection may have %d frames and %d bytes, which is %d times max-message-bytes",
			maxTransactionFrames, limit, maxTransactionSizes)
	}
	r.memory.Release()
	ts.memory.Transferred()
	if err := ts.memory.Take(c.live, frameCopies*int64(size)); err != nil {
		return fatal("resource_error", "%v", err)
	}
	c.confirmWhenStored(r.receipt)
	ts.awaitClient()
	return nil
}

// awaitClient lets the budget end the connection of a client that leaves transactions open while others need their memory.
func (ts *transactions) awaitClient() { ts.memory.Transfer(ts.bytes) }

// confirmWhenStored sends a receipt after those of the earlier frames.
func (c *connection) confirmWhenStored(r receipt) {
	if r != nil {
		c.awaitStored()
		c.confirm(r)
	}
}

// transact serves BEGIN, COMMIT and ABORT.
func (c *connection) transact(r *request) error {
	ts := &c.transactions
	id, named := r.Get("transaction")
	switch {
	case !named:
		return misspelt("Missing transaction", "%s must include a 'transaction' header", r.Command)
	case r.Command == frame.Begin && ts.open[id] != nil:
		return misspelt("Bad transaction", "The transaction %.100q has begun already", id)
	case r.Command == frame.Begin:
		ts.open[id] = &transaction{}
		return c.extend(ts.open[id], r)
	}
	t, err := ts.of(r)
	if err != nil {
		return err
	}
	ts.memory.Transferred()
	defer ts.awaitClient()
	defer ts.remove(id)
	if r.Command == frame.Commit {
		if err := c.commit(t); err != nil {
			return err
		}
	}
	c.confirmWhenStored(r.receipt)
	return nil
}

// commit stores the messages with the acknowledgements, and leaves the rejections in settled. If it fails, all deliveries are requeued.
func (c *connection) commit(t *transaction) (err error) {
	if t.isIncomplete {
		return misspelt("Bad transaction", "The transaction is aborted, because one of its frames was refused")
	}
	routed := make([]queues.Routed, len(t.messages))
	for i, p := range t.messages {
		if routed[i], err = c.route(p); err != nil {
			return err
		}
	}
	for _, d := range t.decisions {
		c.settle(d)
	}
	var acknowledged []*delivery
	for _, batch := range c.settled {
		if batch.isAcknowledged() {
			acknowledged = append(acknowledged, batch.deliveries...)
		}
	}
	if err := c.publisher.Commit(routed, leasesOf(acknowledged)); err != nil {
		for i := range c.settled {
			c.settled[i].outcome = queues.Requeue
		}
		return sendError(err)
	}
	c.settled = slices.DeleteFunc(c.settled, settlement.isAcknowledged)
	return nil
}
