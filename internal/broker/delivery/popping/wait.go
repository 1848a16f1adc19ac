package popping

import (
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/waiters"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
)

// Waiting is a pop that waits for a message.
type Waiting struct {
	longpoll.Poll // in the list of its popper
	Request       Request

	by     *popper
	queues []waiters.Waiter // one in the list of each queue
	until  time.Time

	atGates waiters.Waiter
	blocked atomic.Bool // a read gate blocks the pop, so arrivals do not wake it

	line       lineKey
	prev, next *Waiting    // in the line, which is a ring; nil: it is in none; guarded by the popper's lock
	behind     atomic.Bool // it is in a line, and not the first
}

// Idle reports whether there are no messages for the group, so that the pop should wait.
func (g *Popped) Idle() bool { return g.count == 0 && !g.More && !g.Full }

// MaxWait returns how long a pop may wait before it has to look again: the given time, or less if a blocked queue opens sooner.
func (g *Popped) MaxWait(wait time.Duration) time.Duration {
	if g.Blocked == 0 {
		return wait
	}
	return min(wait, time.Duration(max(g.Blocked-g.Time, 0)+1)*time.Millisecond)
}

// Park makes a pop wait after an idle answer. REQUIRES: w was added to a list.
func (p *Pass) Park(w *Waiting, r *Request, got *Popped) {
	w.Request, w.by, w.until = *r.Clone(), got.by, time.Now().Add(r.Wait)
	p.UpdateBlocked(w, got)
	w.by.enterLine(w)
	w.by.addWaiting(max(r.QueueID, -1), 1)
	w.by.waiters.Park(&w.Waiter)
	if w.by.signals.Load() != got.signals { // a pop has completed since this one looked
		w.Notify()
	}
	d := p.tx.Find(r.Topic)
	queues := d.Queues.Queues[:min(int(d.Config.ReadQueues), len(d.Queues.Queues))]
	if r.QueueID >= 0 {
		queues = queues[r.QueueID : r.QueueID+1]
	}
	w.queues = make([]waiters.Waiter, len(queues))
	arrived := w.arrived
	for i, q := range queues {
		w.queues[i].Notify = arrived
		q.Waiters.Park(&w.queues[i])
	}
}

// UpdateBlocked records whether a read gate blocks a pop that continues to wait after an idle answer.
func (p *Pass) UpdateBlocked(w *Waiting, got *Popped) {
	if got.IsBlocked == w.blocked.Load() {
		return
	}
	w.blocked.Store(got.IsBlocked)
	w.atGates.Leave()
	if got.IsBlocked {
		w.atGates.Notify = w.Notify
		p.store.Gates.AddBlocked(&w.atGates)
	}
}

// Left returns the remaining time of the wait.
func (w *Waiting) Left() time.Duration { return time.Until(w.until) }

// Unpark removes the pop from the wait lists of its queues. The caller has to call wakeNext, unless it is nil, to wake the next pop of the
// line.
func (w *Waiting) Unpark() (wakeNext func()) {
	w.by.addWaiting(max(w.Request.QueueID, -1), -1)
	w.atGates.Leave()
	for i := range w.queues {
		w.queues[i].Leave()
	}
	return w.by.leaveLine(w)
}

// Nothing returns an answer without messages. With more set, the answer tells the client to ask again at once.
func (p *Pass) Nothing(r *Request, more bool) *Popped {
	got := p.popped()
	*got = Popped{Time: p.store.Now(), Invisible: r.Invisible, Order: r.Order, More: more}
	return got
}
