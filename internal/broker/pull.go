package broker

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

var errTooManyPulls = refusal.New(refusal.Busy, "[OVERLOAD]system busy: too many pulls wait for messages (max-waiters)")

// Pull reads a queue from an offset on. If there is nothing, it waits as long as the request allows. The group is made first if it may be.
func (l *Loop) Pull(c *Caller, r *pulling.Request, to Reply) {
	l.b.Stats.Pulls.Add(1)
	l.pull(c, r, to)
}

// PullQueues reads several queues of a topic without waiting. For each of count queues, next puts the queue's part into r, and take gets the result
// unless the queue is idle or needs [Loop.Pull]. It stops at max-pull-bytes. If it returns false, it has refused the request.
func (l *Loop) PullQueues(c *Caller, r *pulling.Request, to Reply, count int, next func(i int), take func(i int, got *pulling.Pulled)) bool {
	admitted, ok := l.beginPull(c, r, to)
	if !ok {
		return false
	}
	if l.Admission().RestrictsLook(r.Group) { // each queue needs Loop.Pull, which audits the look
		return true
	}
	for i, size := 0, 0; i < count; i++ {
		next(i)
		got, err := l.pass.pull.Pull(admitted, r)
		if err != nil || got.Idle() {
			continue
		}
		n := got.Bytes()
		if size += n; size > l.pass.tx.Config.MaxPullBytes || n > 0 && !to.Conn.HasCapacity(n) {
			break
		}
		take(i, got)
		l.b.Stats.Pulls.Add(1)
		l.pulled++
	}
	return true
}

// beginPull admits and completes a request. Otherwise it refuses the request, as it does if this node does not lead.
func (l *Loop) beginPull(c *Caller, r *pulling.Request, to Reply) (_ admission.AdmittedRead, ok bool) {
	admitted, err := l.pass.tx.AdmitRead(&c.Identity, r.Group, r.Topic)
	if err != nil {
		l.b.finish(to, err)
		return admitted, false
	}
	if l.refuseIfFollower(to) {
		return admitted, false
	}
	if l.pulling.IsZero() {
		l.pulling = time.Now()
	}
	r.Client, r.UsesOffsets = c.Client(), r.Lite && c.UsesOffsets()
	return admitted, true
}

// pull serves a pull request. It is called again whenever the request has waited for something other than messages.
func (l *Loop) pull(c *Caller, r *pulling.Request, to Reply) {
	admitted, ok := l.beginPull(c, r, to)
	if !ok {
		return
	}
	if l.Admission().RestrictsLook(r.Group) && l.b.Audit.ReadAuditIsDue(c, string(r.Topic)) {
		own := r.Clone()
		l.Go(to, prepare(l.b.auditRead(c, own.Topic), func() { l.pull(c, own, to) }))
		return
	}
	got, err := l.pass.pull.Pull(admitted, r)
	switch {
	case errors.Is(err, store.ErrNewGroup):
		own := r.Clone()
		l.Go(to, prepare(func(ctx context.Context) error { return l.b.pulling.Prepare(ctx, own) }, func() { l.pull(c, own, to) }))
	case errors.Is(err, pulling.ErrBeyondEnd):
		own := r.Clone()
		own.LeadChecked = true
		l.Go(to, prepare(l.b.leadCheck(), func() { l.pull(c, own, to) }))
	case err != nil && !errors.Is(err, store.ErrCold):
		l.b.finish(to, err)
	case to.OneWay:
	case err != nil:
		l.pullFromDisk(c, r.Clone(), to)
	case r.Suspend > 0 && got.Idle() && !to.Conn.HalfClosed():
		l.parkPull(c, r, to)
	case got.Status == pulling.Found && !to.Conn.HasCapacity(got.Bytes()):
		own := r.Clone()
		own.Commit = offset.None // it has counted, and would undo a seek that comes in between
		to.Conn.Later(func() { l.pull(c, own, to) })
	case to.Conn.Pulled(to, got) != nil:
		l.pullFromDisk(c, r.Clone(), to)
	default:
		l.pulled++
	}
}

func (l *Loop) pullFromDisk(c *Caller, r *pulling.Request, to Reply) {
	began := time.Now()
	l.read(l.b.consumers, to, func(ctx context.Context, detached Reply) error {
		permit, err := l.b.store.GroupPermit(ctx, string(r.Group), diskbudget.Poll)
		limited := errors.Is(err, diskbudget.ErrLimited)
		if err != nil && !limited {
			return err
		}
		if !limited {
			defer permit.Release() // after the answer, so that the next read sees whether the connection is full
			if to.Conn.Full() {
				to.Conn.Run(func() { to.Conn.Later(func() { l.pullFromDisk(c, r, to) }) })
				return nil
			}
		}
		var got *pulling.Pulled
		admitted, err := l.b.store.AdmitRead(&c.Identity, r.Group, r.Topic)
		if err == nil && limited {
			got, err = l.b.pulling.Postpone(admitted, r)
		} else if err == nil {
			got, err = l.b.pulling.Pull(ctx, admitted, r, permit)
		}
		if errors.Is(err, pulling.ErrLoaded) {
			r.Loaded, r.Commit = true, offset.None
			to.Conn.Run(func() { l.pull(c, r, to) })
			return nil
		}
		if err != nil {
			return err
		}
		l.b.Stats.TimePulls(time.Since(began), 1)
		return to.Conn.Pulled(detached, got)
	})
}

// timePulls records the latency of the pulls that this pass answered at once. All get the same value, the duration of the pass.
func (l *Loop) timePulls() {
	if l.pulled > 0 {
		l.b.Stats.TimePulls(time.Since(l.pulling), l.pulled)
	}
	l.pulled, l.pulling = 0, time.Time{}
}

// waitingPull is a pull that waits for messages (a long poll).
type waitingPull struct {
	waiterSlot
	pull pulling.Waiting
}

func (l *Loop) parkPull(c *Caller, r *pulling.Request, to Reply) {
	w := &waitingPull{}
	if !l.polls.Add(&w.pull.Poll, w, min(r.Suspend, maxWait), l.pass.tx.Config.MaxWaiters) {
		l.b.finish(to, errTooManyPulls)
		return
	}
	l.park(w, c, to)
	l.pass.pull.Park(&w.pull, r)
	w.awaitGates()
}

// awaitGates schedules the retry of a pull that a read gate delays.
func (w *waitingPull) awaitGates() {
	if wait := w.pull.RetryDelay(); wait > 0 {
		w.loop.polls.RetryAfter(&w.pull.Poll, wait)
	}
}

// Retry implements longpoll.Request.
func (w *waitingPull) Retry(due bool) {
	p, conn := w.loop.pass.pull, w.to.Conn
	var got *pulling.Pulled
	var err error
	group, topic := w.pull.Names()
	if w.outdated() {
		got = p.AskAgain(&w.pull)
	} else if admitted, ok := w.readmit([]byte(group), topic); ok {
		got, err = p.Again(admitted, &w.pull, due)
	} else {
		return
	}
	if got == nil && err == nil {
		w.awaitGates()
		return
	}
	if err == nil && got.Status == pulling.Found && !conn.HasCapacity(got.Bytes()) {
		if !due {
			w.pull.Paused = true
			conn.Later(w.pull.Resume)
			return
		}
		got = p.AskAgain(&w.pull)
	}
	w.end()
	if err == nil {
		err = conn.Pulled(w.to, got)
	}
	if errors.Is(err, store.ErrCold) {
		err = conn.Pulled(w.to, p.AskAgain(&w.pull))
	}
	if err != nil {
		w.loop.b.finish(w.to, err)
	}
}

func (w *waitingPull) end() {
	w.loop.polls.Remove(&w.pull.Poll)
	w.unpark()
}
