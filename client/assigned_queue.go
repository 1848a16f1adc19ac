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

// assignedQueue is the state of a queue that is assigned to this group member: fetched messages, running handlers, the broker's lock and
// the committed offset.
type assignedQueue struct {
	m           *groupMember
	location    group.Queue
	queue       Queue                      // the queue as the application sees it, without the namespace prefix
	sub         *protocol.SubscriptionData // the subscription's filter; nil accepts all messages
	fetched     *fetch.Queue[Delivery]     // the prefetch buffer; once it is stopped, no new handler starts
	startOffset int64                      // the offset at which this member started consuming the queue

	ctx                    context.Context //nolint:containedctx // ends when the queue is lost
	cancel                 context.CancelFunc
	runningHandlers        atomic.Int64  // number of handler calls in progress
	idle                   chan struct{} // signaled when the last handler returns after fetching has stopped
	lock                   group.Lock    // the broker's lock on the queue; used only with Ordered
	unlockAfterLastHandler atomic.Bool   // the ordered queue is no longer assigned; its last handler must commit and unlock it

	committing      chan struct{} // a mutex that is held during an offset commit; guards finalCommitDone and committedEpoch
	finalCommitDone bool          // the commit that ends this assignment has been attempted, and must not be repeated
	// committedEpoch is the prefetch buffer's epoch at the last offset commit, or -1 if that commit failed. Each seek starts a new epoch.
	committedEpoch int
	committed      atomic.Int64                 // the last offset known to be in the offset store, or -1
	committedLink  atomic.Pointer[cluster.Link] // the broker connection when the committed offset was recorded, or nil
	revoked        atomic.Bool                  // a rebalance or Puller.Assign has taken the queue from this member

	mu              sync.Mutex
	busy            bool          // a worker is handling this ordered queue, or is scheduled to
	messagesArrived chan struct{} // wakes the goroutine that collects batches for a BatchHandler; nil until that goroutine starts

	// The following fields detect stuck handlers. Only the member's rebalance and commit loop uses them.
	oldestOffset int64     // offset of the oldest unfinished message at the last call of warnIfStuck
	oldestSince  time.Time // when the message at oldestOffset was first seen to be the oldest
	warnedStuck  bool      // the warning about the message at oldestOffset has been logged
}

func newAssignedQueue(m *groupMember, location group.Queue) *assignedQueue {
	l := &assignedQueue{
		m: m, location: location, queue: Queue(location.Name), sub: m.subs[location.Key.Topic], lock: group.Lock{Queue: location},
		idle: make(chan struct{}, 1), committing: make(chan struct{}, 1),
	}
	l.committed.Store(-1)
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(m.ctx))
	l.fetched = m.fetcher.Queue(l.ctx, location, l.sub, l)
	return l
}

// lockAndSetStartOffset acquires the broker's lock on the queue if the consumer is ordered, and sets the offset at which fetching starts.
func (l *assignedQueue) lockAndSetStartOffset(ctx context.Context) error {
	if l.m.o.ordered {
		if err := l.m.remote.Lock(ctx, &l.lock); err != nil {
			return err
		}
		if !l.MayConsume() {
			return fmt.Errorf("it is still locked by another member: %w", ErrLost)
		}
	}
	at, err := l.findStartOffset(ctx)
	l.startOffset = at
	l.fetched.Begin(at)
	return err
}

// findStartOffset returns the offset at which to start consuming the queue. The first choice is the offset from the FromOwn callback, the
// second is the group's committed offset, and the last is the configured start position, such as FromFirst.
func (l *assignedQueue) findStartOffset(ctx context.Context) (int64, error) {
	if own := l.m.o.start.own; own != nil {
		at, known, err := own(ctx, l.queue)
		if err == nil && known && at < 0 {
			err = invalidErrorf("FromOwn: offset %d is less than 0", at)
		}
		if known || err != nil {
			return at, err
		}
	}
	at, committed, err := l.m.origin.Start(ctx, l.location)
	if committed {
		l.recordCommittedOffset(at, l.location.Broker.Conn())
	}
	return at, err
}

// markCommittable records that a message needs no more handling, so the committed offset may pass it. The message was either consumed or
// returned to the broker.
func (l *assignedQueue) markCommittable(it fetchedMessage) {
	l.fetched.Done(it.Batch, it.Index, it.Index+1)
}

// warnIfStuck logs one warning if the queue's oldest message stays unfinished for longer than StuckAfter. The committed offset cannot
// advance past that message.
func (l *assignedQueue) warnIfStuck(now time.Time) {
	s := l.fetched.State()
	if s.Position != l.oldestOffset || s.Pending == nil || l.oldestSince.IsZero() {
		l.oldestOffset, l.oldestSince, l.warnedStuck = s.Position, now, false
		return
	}
	if l.warnedStuck || now.Sub(l.oldestSince) < l.m.o.stuckAfter {
		return
	}
	l.warnedStuck = true
	l.m.stats.stuck.Add(1)
	l.m.c.o.log.Warn("a handler is stuck; what is behind its message is not committed",
		"message", s.Pending.ID(), "queue", l.queue, "offset", s.Position, "for", now.Sub(l.oldestSince))
}

// tryBeginHandler counts a handler call as running, until endHandler is called. It returns false, and counts nothing, if the queue or the
// consumer has been stopped.
func (l *assignedQueue) tryBeginHandler() bool {
	l.runningHandlers.Add(1)
	if l.fetched.Stopped() || l.m.stopped.Load() {
		l.endHandler()
		return false
	}
	return true
}

// endHandler records that a handler call has returned. If the queue is stopped and no other handler runs, endHandler wakes stopAndCommit.
// If stopAndCommit has already stopped waiting, endHandler commits and unlocks an ordered queue itself.
func (l *assignedQueue) endHandler() {
	if l.runningHandlers.Add(-1) == 0 && l.fetched.Stopped() {
		trySignal(l.idle)
		if l.unlockAfterLastHandler.Load() {
			l.commitAndUnlock()
		}
	}
}

// stopAndCommit ends the consumption of the queue: it stops fetching, waits for the running handlers, and commits the offset. Handlers that
// exceed the Grace period have their context canceled, and are not waited for.
func (l *assignedQueue) stopAndCommit() error {
	l.fetched.Stop()
	defer l.stopAndCancel()
	grace := time.NewTimer(l.m.o.grace)
	defer grace.Stop()
	for l.runningHandlers.Load() > 0 {
		select {
		case <-l.idle:
			continue
		case <-grace.C:
		case <-l.m.grace.Done():
			l.cancel() // cancel the handlers now, because the final offset commit may be slow
		}
		l.m.c.o.log.Warn("handlers did not finish in time; what they have in hand comes again", "queue", l.queue, "handlers", l.runningHandlers.Load())
		break
	}
	err := l.commitFinalOffset()
	if l.m.o.ordered {
		l.m.unlockQueueIfDrained(l)
	}
	return err
}

// stopAndCancel stops fetching and cancels the context of the queue's running handlers.
func (l *assignedQueue) stopAndCancel() {
	l.fetched.Stop()
	l.cancel()
}
