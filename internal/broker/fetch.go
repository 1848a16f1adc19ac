package broker

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// FetchRequest reads queues for a client that names no group.
type FetchRequest struct {
	Reads    []QueueRead
	MaxBytes int // of the records in the classic encoding; it is exceeded by at most one
	// Packed allows packed records in the result. An earlier release ignores the field.
	Packed bool `cbor:",omitempty"`
	// Uncommitted also reads the messages of open transactions, and those behind them.
	Uncommitted bool `cbor:",omitempty"`
}

// QueueRead is the part of a [FetchRequest] for one queue.
type QueueRead struct {
	QueueRef
	Offset   message.QueueOffset
	MaxBytes int
}

// Fetched is the result of a fetch for one queue.
type Fetched struct {
	Refusal  *refusal.Error
	Min, End message.QueueOffset
	Unstable int64               `cbor:",omitempty"` // offsets from the first one of an open transaction to End
	Next     message.QueueOffset // where to go on; outside Min and End if the read began there
	Records  [][]byte            // each is a packed.Stream
	Bytes    int                 `cbor:",omitempty"` // of the records in the classic encoding
	Buffers  buffers.Set         `cbor:"-"`          // of Records; the receiver may release them
	Held     bool                // a rate limit has delayed the read
}

// StableEnd is the first offset of an open transaction, or else End.
func (f *Fetched) StableEnd() message.QueueOffset { return f.End - message.QueueOffset(f.Unstable) }

// Limit is the offset at which a reader has to stop.
func (f *Fetched) Limit(uncommitted bool) message.QueueOffset {
	if uncommitted {
		return f.End
	}
	return f.StableEnd()
}

// Fetch reads each queue from an offset on, without waiting for messages.
func (b *Broker) Fetch(ctx context.Context, c *Caller, r *FetchRequest) ([]Fetched, error) {
	if err := b.store.StillLeads(ctx); err != nil {
		return nil, refusal.ErrFollower
	}
	out := b.beginFetch(c, r)
	if b.replica != nil && slices.ContainsFunc(out, func(f Fetched) bool { return f.Next > f.End }) {
		if err := b.leadCheck()(ctx); err != nil {
			return nil, err
		}
		out = b.beginFetch(c, r)
	}
	left := r.MaxBytes
	for i := range out {
		read := &r.Reads[i]
		if out[i].Refusal == nil && left > 0 {
			b.fetchQueue(ctx, c, &read.QueueRef, min(max(read.MaxBytes, 1), left), r, &out[i])
			left -= out[i].Bytes
		}
	}
	return out, context.Cause(ctx)
}

func (b *Broker) beginFetch(c *Caller, r *FetchRequest) []Fetched {
	out, tx := make([]Fetched, len(r.Reads)), b.store.Begin()
	for i := range r.Reads {
		if err := out[i].begin(tx, c, &r.Reads[i]); err != nil {
			out[i].Refusal = refusal.Of(err)
		}
	}
	tx.Unlock()
	return out
}

// begin checks the caller's right to read, and records the bounds of the queue.
func (f *Fetched) begin(tx *store.Tx, c *Caller, read *QueueRead) error {
	name := []byte(read.Topic)
	if _, err := tx.AdmitRead(&c.Identity, pulling.NoGroup, name); err != nil {
		return err
	}
	if err := tx.Admit(nil, admission.Use, admission.Resource{Kind: admission.Topic, Name: name}); err != nil {
		return err
	}
	t, err := read.find(tx)
	if err != nil {
		return err
	}
	q := t.Queue(read.Queue)
	f.Unstable = int64(q.End() - q.StableEnd())
	if f.Min, f.End, f.Next = q.Min(), q.End(), read.Offset; t.Config.Compacted() && f.Next >= 0 {
		f.Next = max(f.Next, f.Min) // newer messages stand for the missing ones
	}
	if f.Next >= f.Min && f.Next < f.End { // also for a fetch of no bytes, whose caller has read the records before
		return pulling.CheckReadable(tx, t, name)
	}
	return nil
}

// fetchQueue pulls from one queue until it has about maxBytes.
func (b *Broker) fetchQueue(ctx context.Context, c *Caller, q *QueueRef, maxBytes int, fetch *FetchRequest, f *Fetched) {
	r := pulling.Request{
		Group: pulling.NoGroup, Groupless: true, QueueID: q.Queue, Commit: offset.None, HasExpression: true, Expression: []byte("*"),
		Max: int32(b.Config().MaxPullMessages), Uncommitted: fetch.Uncommitted,
	}
	for f.Next >= f.Min && f.Next < f.Limit(fetch.Uncommitted) && f.Bytes <= maxBytes*3/4 { // a pull for the rest would cost as much as a full one
		own := r
		own.Topic, own.Offset, own.MaxBytes = []byte(q.Topic), f.Next, maxBytes-f.Bytes
		a, err := b.call(ctx, func(l *Loop, to Reply) {
			answer := to.Conn.(*call) //nolint:forcetypeassert // a call is its own connection
			answer.unparsed, answer.packed = true, fetch.Packed
			l.Pull(c, &own, to)
		})
		got := &a.pulled
		if err != nil {
			if f.Bytes == 0 {
				f.Refusal = refusal.Of(err)
			}
			break
		}
		f.Min, f.End, f.Unstable = got.Min, got.Max, int64(got.Max-got.Stable)
		if got.Status == pulling.OffsetTooSmall || got.Next <= f.Next {
			f.Held = got.Idle() // otherwise the disk is busy, and the client asks again
			break
		}
		f.Next, f.Bytes = got.Next, f.Bytes+a.classicBytes
		if len(a.stored) > 0 {
			f.Records, f.Buffers = append(f.Records, a.stored), append(f.Buffers, a.buffers...)
		}
	}
}

// AwaitMessages returns when one of some queues has more to read at its offset, or after a time. It reads nothing, so it needs no right.
func (b *Broker) AwaitMessages(ctx context.Context, reads []QueueRead, uncommitted bool, wait time.Duration) {
	arrived, parked := make(chan struct{}, 1), make([]waiters.Waiter, len(reads))
	notify := func() {
		select {
		case arrived <- struct{}{}:
		default:
		}
	}
	tx := b.store.Begin()
	for i := range reads {
		t, err := reads[i].find(tx)
		if err != nil || !mustWait(t.Queue(reads[i].Queue), reads[i].Offset, uncommitted) {
			notify()
			break
		}
		parked[i].Notify = notify
		t.Queue(reads[i].Queue).Waiters.Park(&parked[i])
	}
	tx.Unlock()
	select {
	case <-arrived:
	case <-time.After(wait):
	case <-b.Leader().Changed:
	case <-b.closed:
	case <-ctx.Done():
	}
	for i := range parked {
		parked[i].Leave()
	}
}

func mustWait(q *queue.Queue, at message.QueueOffset, uncommitted bool) bool {
	return at == q.End() || !uncommitted && q.StableEnd() <= at && at < q.End()
}
