package client

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/fetch"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// assignedQueue is the state of a queue assigned to this member: its handlers, its lock and its commits.
type assignedQueue struct {
	m        *member
	location group.Queue
	queue    Queue                      // as the application knows it
	sub      *protocol.SubscriptionData // nil for all
	fetched  *fetch.Queue[Delivery]     // stopped when nothing new may begin
	began    int64                      // the offset at which the queue was taken

	ctx             context.Context //nolint:containedctx // ends when the queue is lost
	cancel          context.CancelFunc
	runningHandlers atomic.Int64  // handlers that run
	idle            chan struct{} // gets a value when the last one ends after the stop
	lock            group.Lock    // of an ordered group
	late            atomic.Bool   // likewise: nobody waits for its handlers, so the last one lets it go

	committing chan struct{}                // a lock, held during a commit; guards the next two fields
	sealed     bool                         // nothing is committed any more
	saved      int                          // the epoch of the last commit; −1 if it is not known whether that has arrived
	committed  atomic.Int64                 // what the store of the progress had when we last heard, or −1
	heardOver  atomic.Pointer[cluster.Link] // the connection of that moment, if there was one
	ceded      atomic.Bool                  // the queue has gone to another member

	mu    sync.Mutex
	busy  bool          // ordered: somebody handles it, or will
	grown chan struct{} // wakes the goroutine that collects for a BatchHandler; nil until there is one

	// Only the member's goroutine uses the following.
	oldest int64 // the first message that was not done when we last looked, and since when
	since  time.Time
	told   bool // that it is stuck
}

func newAssignedQueue(m *member, location group.Queue) *assignedQueue {
	l := &assignedQueue{
		m: m, location: location, queue: Queue(location.Name), sub: m.subs[location.Key.Topic], lock: group.Lock{Queue: location},
		idle: make(chan struct{}, 1), committing: make(chan struct{}, 1),
	}
	l.committed.Store(-1)
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(m.ctx))
	l.fetched = m.fetcher.Queue(l.ctx, location, l.sub, l)
	return l
}

// begin locks the queue if it is ordered, and determines the start offset.
func (l *assignedQueue) begin(ctx context.Context) error {
	if l.m.o.ordered {
		if err := l.m.remote.Lock(ctx, &l.lock); err != nil {
			return err
		}
		if !l.Owns() {
			return fmt.Errorf("it is still locked by another member: %w", ErrLost)
		}
	}
	at, err := l.start(ctx)
	l.began = at
	l.fetched.Begin(at)
	return err
}

// start returns the start offset: from the application (FromOwn), or else from the member's origin.
func (l *assignedQueue) start(ctx context.Context) (int64, error) {
	if own := l.m.o.start.own; own != nil {
		at, known, err := own(ctx, l.queue)
		if err == nil && known && at < 0 {
			err = invalid("FromOwn: offset %d is less than 0", at)
		}
		if known || err != nil {
			return at, err
		}
	}
	at, committed, err := l.m.origin.Start(ctx, l.location)
	if committed {
		l.recordCommitted(at, l.location.Broker.Conn())
	}
	return at, err
}

// markFinished records that a message is finished, whether it was consumed or sent back.
func (l *assignedQueue) markFinished(it item) { l.fetched.Done(it.Batch, it.Index, it.Index+1) }

// watch logs one warning about a message that stays unfinished for too long and blocks the commits.
func (l *assignedQueue) watch(now time.Time) {
	s := l.fetched.State()
	if s.Position != l.oldest || s.Pending == nil || l.since.IsZero() {
		l.oldest, l.since, l.told = s.Position, now, false
		return
	}
	if l.told || now.Sub(l.since) < l.m.o.stuck {
		return
	}
	l.told = true
	l.m.stats.stuck.Add(1)
	l.m.c.o.log.Warn("a handler is stuck; what is behind its message is not committed",
		"message", s.Pending.ID(), "queue", l.queue, "offset", s.Position, "for", now.Sub(l.since))
}

// enter reports whether a handler may begin, and counts it until exit.
func (l *assignedQueue) enter() bool {
	l.runningHandlers.Add(1)
	if l.fetched.Stopped() || l.m.stopped.Load() {
		l.exit()
		return false
	}
	return true
}

func (l *assignedQueue) exit() {
	if l.runningHandlers.Add(-1) == 0 && l.fetched.Stopped() {
		signal(l.idle)
		if l.late.Load() {
			l.finish()
		}
	}
}

// leave gives up the queue: no new handler starts, running ones finish, and the offset is committed. Handlers that exceed the grace period
// have their context canceled, and are not waited for.
func (l *assignedQueue) leave() error {
	l.fetched.Stop()
	defer l.end()
	grace := time.NewTimer(l.m.o.grace)
	defer grace.Stop()
	for l.runningHandlers.Load() > 0 {
		select {
		case <-l.idle:
			continue
		case <-grace.C:
		case <-l.m.grace.Done():
			l.cancel() // the commit may take long
		}
		l.m.c.o.log.Warn("handlers did not finish in time; what they have in hand comes again", "queue", l.queue, "handlers", l.runningHandlers.Load())
		break
	}
	err := l.commitLast()
	if l.m.o.ordered {
		l.m.releaseRetained(l)
	}
	return err
}

// end stops fetching and cancels the context of the queue's running handlers.
func (l *assignedQueue) end() {
	l.fetched.Stop()
	l.cancel()
}
