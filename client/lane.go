package client

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// lane is a queue that is ours: what was fetched of it and is not done yet.
type lane struct {
	m     *member
	place group.Queue
	queue Queue                      // as the application knows it
	sub   *protocol.SubscriptionData // nil for all

	ctx    context.Context //nolint:containedctx // ends when the queue is lost
	cancel context.CancelFunc
	gone   atomic.Bool   // nothing new may begin
	hands  atomic.Int64  // handlers that run
	idle   chan struct{} // gets a value when the last one ends after gone
	lock   group.Lock    // of an ordered group
	late   atomic.Bool   // likewise: nobody waits for its handlers, so the last one lets it go
	size   atomic.Int64  // of a message in the last answer, on average

	joinable atomic.Bool  // the next pull may share a request: the last answer was small, and moved the offset forward
	misses   atomic.Int32 // joint pulls in a row that brought nothing
	alone    atomic.Int32 // so many of the next pulls are not joined with others

	committing chan struct{} // taken by who commits; guards the next
	sealed     bool          // nothing is committed any more
	ceded      atomic.Bool   // the queue has gone to another member

	mu        sync.Mutex
	next      int64    // where the next pull begins
	began     int64    // the offset at which the queue was taken
	batches   []*batch // not done, the oldest first
	count     int      // messages in them
	bytes     int64
	pulling   bool          // a pull of this epoch is under way
	busy      bool          // ordered: somebody handles it, or will
	grown     chan struct{} // wakes who collects for a BatchHandler; nil until there is one
	epoch     int           // grows when the place is changed from outside: what was pulled before is void
	committed int64         // what the store of the progress had when we last heard, or −1
	saved     int           // the epoch of the last commit; −1 if it is not known whether that has arrived
	trouble   int           // pulls that failed in a row
	oldest    int64         // the first message that was not done when we last looked, and since when
	since     time.Time
	told      bool // that it is stuck
}

func newLane(m *member, place group.Queue) *lane {
	l := &lane{
		m: m, place: place, queue: Queue(place.Name), sub: m.subs[place.Key.Topic], lock: group.Lock{Queue: place},
		idle: make(chan struct{}, 1), committing: make(chan struct{}, 1), committed: -1,
	}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(m.ctx))
	return l
}

// begin locks the queue if it has to be, and finds out where to go on.
func (l *lane) begin(ctx context.Context) error {
	if l.m.o.ordered {
		if err := l.m.remote.Lock(ctx, &l.lock); err != nil {
			return err
		}
		if !l.ours(time.Now()) {
			return fmt.Errorf("it is still locked by another member: %w", ErrLost)
		}
	}
	at, err := l.start(ctx)
	l.next, l.began = at, at
	return err
}

// start finds out where to begin: where the application says, or else the member's origin.
func (l *lane) start(ctx context.Context) (int64, error) {
	if own := l.m.o.start.own; own != nil {
		at, known, err := own(ctx, l.queue)
		if err == nil && known && at < 0 {
			err = invalid("FromOwn: offset %d is less than 0", at)
		}
		if known || err != nil {
			return at, err
		}
	}
	at, committed, err := l.m.origin.Start(ctx, l.place)
	if committed {
		l.committed = at
	}
	return at, err
}

// ours tells whether an ordered queue is locked for us.
func (l *lane) ours(now time.Time) bool { return !l.m.o.ordered || l.lock.Held(now) }

// add takes what a pull has brought, which is over then. It is false when that is void, or has to be fetched again after a pause.
func (l *lane) add(b *batch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() || b.epoch != l.epoch {
		return false
	}
	if l.m.paused.Load() {
		l.pulling = false
		return false
	}
	l.joinable.Store(b.next > l.next && b.bytes < maxJoinedBytes)
	l.next, l.pulling, l.trouble = b.next, false, 0
	if len(b.msgs) > 0 {
		l.batches = append(l.batches, b)
		l.count += len(b.msgs)
		l.bytes += b.bytes
	}
	return true
}

// full tells whether enough was fetched ahead. mu is held.
func (l *lane) full() bool {
	o := &l.m.o
	if len(l.batches) == 0 {
		return false
	}
	return l.count >= o.buffer || l.bytes >= o.bufferBytes || l.bytes > l.m.portion() || l.next-l.batches[0].msgs[0].Offset >= o.span
}

// portion is how many bytes a pull may bring. A queue holds two at most: each has an equal part of the total, so that none can starve another.
func (m *member) portion() int64 { return m.o.total / max(m.owned.Load(), 1) / 2 }

// did notes that a message is done, whatever became of it.
func (l *lane) did(b *batch, i int) { l.didAll(b, i, i+1) }

// didAll is did for the messages from an index up to another one.
func (l *lane) didAll(b *batch, from, to int) {
	for i := from; i < to; i = i/64*64 + 64 {
		b.done[i/64].Or((1<<min(to-i, 64) - 1) << (i % 64))
	}
	if b.left.Add(int64(from-to)) > 0 {
		return
	}
	l.mu.Lock()
	for len(l.batches) > 0 && l.batches[0].left.Load() <= 0 {
		l.count -= len(l.batches[0].msgs)
		l.bytes -= l.batches[0].bytes
		l.batches[0] = nil
		l.batches = l.batches[1:]
	}
	l.mu.Unlock()
	l.pull()
}

// consumed is the offset up to which everything is done.
func (l *lane) consumed() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.position()
}

// position is consumed. mu is held.
func (l *lane) position() int64 {
	if len(l.batches) == 0 {
		return l.next
	}
	b := l.batches[0]
	for i := range b.msgs {
		if b.done[i/64].Load()&(1<<(i%64)) == 0 {
			return b.msgs[i].Offset
		}
	}
	return b.next
}

// watch complains, once, about a message that is not done for too long and holds up the commits.
func (l *lane) watch(now time.Time) {
	at := l.consumed()
	l.mu.Lock()
	defer l.mu.Unlock()
	if at != l.oldest || len(l.batches) == 0 || l.since.IsZero() {
		l.oldest, l.since, l.told = at, now, false
		return
	}
	if l.told || now.Sub(l.since) < l.m.o.stuck {
		return
	}
	l.told = true
	l.m.stats.stuck.Add(1)
	msgs := l.batches[0].msgs
	i := slices.IndexFunc(msgs, func(d Delivery) bool { return d.Offset == at })
	if i >= 0 {
		l.m.c.o.log.Warn("a handler is stuck; what is behind its message is not committed", "message", msgs[i].ID(), "queue", l.queue, "offset", at, "for", now.Sub(l.since))
	}
}

// move goes on from another offset. What was fetched is forgotten; what is in hand is finished, and does not count.
func (l *lane) move(to int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.jump(to)
}

// moveSince is move if nobody else has done that since an epoch.
func (l *lane) moveSince(epoch int, to int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch != l.epoch {
		return false
	}
	l.jump(to)
	return true
}

// jump is move. mu is held.
func (l *lane) jump(to int64) {
	l.epoch++
	l.next, l.batches, l.count, l.bytes, l.pulling, l.trouble = to, nil, 0, 0, false, 0
	signal(l.m.jumped)
}

// void tells whether a batch was fetched before the place was changed.
func (l *lane) void(b *batch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return b.epoch != l.epoch
}

// enter tells whether a handler may begin, and counts it until exit.
func (l *lane) enter() bool {
	l.hands.Add(1)
	if l.gone.Load() || l.m.stopped.Load() {
		l.exit()
		return false
	}
	return true
}

func (l *lane) exit() {
	if l.hands.Add(-1) == 0 && l.gone.Load() {
		signal(l.idle)
		if l.late.Load() {
			l.finish()
		}
	}
}

// leave gives the queue away: nothing new begins, what is in hand is finished, and the progress committed. Handlers that take longer than the
// grace are told by their context, and not waited for.
func (l *lane) leave() error {
	l.gone.Store(true)
	defer l.end()
	grace := time.NewTimer(l.m.o.grace)
	defer grace.Stop()
	for l.hands.Load() > 0 {
		select {
		case <-l.idle:
			continue
		case <-grace.C:
		case <-l.m.grace.Done():
			l.cancel() // the commit may take long
		}
		l.m.c.o.log.Warn("handlers did not finish in time; what they have in hand comes again", "queue", l.queue, "handlers", l.hands.Load())
		break
	}
	err := l.commitLast()
	if l.m.o.ordered {
		l.m.letGo(l)
	}
	return err
}

// end tells who still works on the queue that it is over.
func (l *lane) end() {
	l.gone.Store(true)
	l.cancel()
}
