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
	held    atomic.Bool // by a gate, so arrivals do not wake it

	line       lineKey
	prev, next *Waiting    // in the line, which is a ring; nil: it is in none; guarded by the popper's lock
	behind     atomic.Bool // it is in a line, and not the first
}

// Idle says that there is nothing for the group, so that it makes sense to wait.
func (g *Popped) Idle() bool { return g.count == 0 && !g.More && !g.Full }

// Patience is after what time a pop that may wait so long has to look again though nothing arrives: a queue may be blocked until then.
func (g *Popped) Patience(wait time.Duration) time.Duration {
	if g.Blocked == 0 {
		return wait
	}
	return min(wait, time.Duration(max(g.Blocked-g.Time, 0)+1)*time.Millisecond)
}

// Park lets a pop wait whose answer was idle. REQUIRES: w was added to a list.
func (p *Pass) Park(w *Waiting, r *Request, got *Popped) {
	w.Request, w.by, w.until = *r.Clone(), got.by, time.Now().Add(r.Wait)
	p.Hold(w, got)
	w.by.enterLine(w)
	w.by.waits(max(r.QueueID, -1), 1)
	w.by.waiters.Park(&w.Waiter)
	if w.by.signals.Load() != got.signals { // a pop has landed since this one looked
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

// Hold notes whether a gate holds a pop that goes on waiting after an idle answer.
func (p *Pass) Hold(w *Waiting, got *Popped) {
	if got.Held == w.held.Load() {
		return
	}
	w.held.Store(got.Held)
	w.atGates.Leave()
	if got.Held {
		w.atGates.Notify = w.Notify
		p.store.Gates.Hold(&w.atGates)
	}
}

// Left is how long it may still wait.
func (w *Waiting) Left() time.Duration { return time.Until(w.until) }

// Unpark takes it out of the lists of its queues. The caller has to call wakeNext, unless that is nil: it wakes the next pop of the line.
func (w *Waiting) Unpark() (wakeNext func()) {
	w.by.waits(max(w.Request.QueueID, -1), -1)
	w.atGates.Leave()
	for i := range w.queues {
		w.queues[i].Leave()
	}
	return w.by.leaveLine(w)
}

// Nothing is an answer without messages. With more it says that there may be some, so that the client asks again at once.
func (p *Pass) Nothing(r *Request, more bool) *Popped {
	got := p.popped()
	*got = Popped{Time: p.store.Now(), Invisible: r.Invisible, Order: r.Order, More: more}
	return got
}
