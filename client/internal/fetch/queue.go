package fetch

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Queue buffers the fetched, unfinished messages of one queue. It is safe for concurrent use.
type Queue[M any] struct {
	f        *Fetcher[M]
	ctx      context.Context //nolint:containedctx // ends when the queue is lost
	location group.Queue
	sub      *protocol.SubscriptionData // nil for all
	reader   Reader[M]

	stopped atomic.Bool
	backlog atomic.Bool  // the last answer was large
	size    atomic.Int64 // of a message in the last answer, on average

	joinable atomic.Bool  // the next pull may share a request: the last answer was small, and moved the offset forward
	misses   atomic.Int32 // joint pulls in a row that brought nothing
	alone    atomic.Int32 // so many of the next pulls are not joined with others

	mu      sync.Mutex
	next    int64       // where the next pull begins
	batches []*Batch[M] // not done, the oldest first
	count   int         // messages in them
	bytes   int64
	pulling bool // a pull of this epoch is under way
	epoch   int  // incremented by a seek or reset, which makes earlier pulls stale
	trouble int  // pulls that failed in a row
}

// Queue makes a queue that fetches nothing until Begin and Pull are called. A nil subscription stands for all messages.
func (f *Fetcher[M]) Queue(ctx context.Context, location group.Queue, sub *protocol.SubscriptionData, r Reader[M]) *Queue[M] {
	return &Queue[M]{f: f, ctx: ctx, location: location, sub: sub, reader: r}
}

// Begin sets the offset of the first pull, before other goroutines know the queue.
func (q *Queue[M]) Begin(at int64) { q.next = at }

// Stop ends fetching for good. What was fetched may still be marked as done.
func (q *Queue[M]) Stop() {
	q.stopped.Store(true)
	q.setBacklog(false)
}

// setBacklog keeps Fetcher.backlogs up to date. A stopped queue does not count.
func (q *Queue[M]) setBacklog(backlog bool) {
	switch was := q.backlog.Swap(backlog); {
	case backlog && !was:
		q.f.backlogs.Add(1)
	case was && !backlog:
		q.f.backlogs.Add(-1)
	}
	if backlog && q.Stopped() {
		q.setBacklog(false)
	}
}

// Stopped reports whether Stop was called.
func (q *Queue[M]) Stopped() bool { return q.stopped.Load() }

// add ends a pull and buffers its messages. It returns false if they are stale, or must be fetched again after a pause.
func (q *Queue[M]) add(b *Batch[M]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.Stopped() || b.epoch != q.epoch {
		return false
	}
	if q.f.Paused() {
		q.pulling = false
		return false
	}
	q.setBacklog(len(b.Messages) >= maxPull/2)
	q.joinable.Store(b.next > q.next && b.bytes < maxJoinedBytes)
	q.next, q.pulling, q.trouble = b.next, false, 0
	if len(b.Messages) > 0 {
		q.batches = append(q.batches, b)
		q.count += len(b.Messages)
		q.bytes += b.bytes
	}
	return true
}

// full reports whether enough was fetched ahead. mu is held.
func (q *Queue[M]) full() bool {
	f := q.f
	if len(q.batches) == 0 {
		return false
	}
	return q.count >= f.Messages || q.bytes >= f.Bytes || q.bytes > f.portion() || q.next-f.Offset(&q.batches[0].Messages[0]) >= f.Span
}

// Done records that the messages of b with indexes in [from, to) are finished, whatever their result.
func (q *Queue[M]) Done(b *Batch[M], from, to int) {
	for i := from; i < to; i = i/64*64 + 64 {
		b.done[i/64].Or((1<<min(to-i, 64) - 1) << (i % 64))
	}
	if b.left.Add(int64(from-to)) > 0 {
		return
	}
	q.mu.Lock()
	for len(q.batches) > 0 && q.batches[0].left.Load() <= 0 {
		q.count -= len(q.batches[0].Messages)
		q.bytes -= q.batches[0].bytes
		q.f.release(q.batches[0])
		q.batches[0] = nil
		q.batches = q.batches[1:]
	}
	q.mu.Unlock()
	q.Pull()
}

// State is a snapshot of a queue.
type State[M any] struct {
	Position int64 // all messages before this offset are finished
	Pending  *M    // the message at that offset, or nil
	Epoch    int   // grows with each change of the offset from outside

	// The buffered messages: their number and bytes, and their offsets from First (if there are any) up to Next.
	Messages           int
	Bytes, First, Next int64
}

// State returns the state now.
func (q *Queue[M]) State() State[M] {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := State[M]{Position: q.next, Epoch: q.epoch, Messages: q.count, Bytes: q.bytes, Next: q.next}
	if len(q.batches) == 0 {
		return s
	}
	b := q.batches[0]
	s.Position, s.First = b.next, q.f.Offset(&b.Messages[0])
	if s.Pending = b.pending(); s.Pending != nil {
		s.Position = q.f.Offset(s.Pending)
	}
	return s
}

// Oldest is the first message that is not done, for a reader that works in order. Its Batch is nil if there is none.
func (q *Queue[M]) Oldest() Item[M] {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.batches) == 0 {
		return Item[M]{}
	}
	b := q.batches[0]
	return Item[M]{b, len(b.Messages) - int(b.left.Load())}
}

// Untaken returns the number of unclaimed messages, and whether the buffer is full.
func (q *Queue[M]) Untaken() (n int, full bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, b := range q.batches {
		n += b.Untaken()
	}
	return n, q.full()
}

// Take claims at most n of the oldest unclaimed messages. After a seek there may be none.
func (q *Queue[M]) Take(n int) []Item[M] {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := make([]Item[M], 0, min(n, q.count))
	for _, b := range q.batches {
		for len(items) < cap(items) && b.Untaken() > 0 {
			items = append(items, Item[M]{b, b.Take()})
		}
	}
	return items
}

// Move continues from another offset. Buffered messages are dropped; running handlers finish, but their results are ignored.
func (q *Queue[M]) Move(to int64) {
	q.mu.Lock()
	q.jump(to)
	q.mu.Unlock()
	q.Pull()
}

// Rewind fetches message i of a batch again, and all later ones, unless the batch is stale.
func (q *Queue[M]) Rewind(b *Batch[M], i int) {
	if q.moveSince(b.epoch, q.f.Offset(&b.Messages[i])) {
		q.Pull()
	}
}

// moveSince changes the offset if nobody else has done that since an epoch.
func (q *Queue[M]) moveSince(epoch int, to int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if epoch != q.epoch {
		return false
	}
	q.jump(to)
	return true
}

// jump changes the offset. mu is held.
func (q *Queue[M]) jump(to int64) {
	q.epoch++
	q.next, q.batches, q.count, q.bytes, q.pulling, q.trouble = to, nil, 0, 0, false, 0
	q.reader.OnOffsetReset()
}

// IsStale reports whether a batch is stale: it was fetched before the last seek or reset.
func (q *Queue[M]) IsStale(b *Batch[M]) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return b.epoch != q.epoch
}
