package broker

import (
	"context"
	"errors"
	"maps"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
)

// Receive leases messages to the caller, so that no other member of the group gets them for a while. It answers when the lease is stored,
// or waits for messages as long as the request allows. It creates the group first if that is allowed.
func (l *Loop) Receive(c *Caller, r *popping.Request, to Reply) {
	if to.OneWay { // nobody would get them
		return
	}
	admitted, err := l.pass.tx.AdmitRead(&c.Identity, r.Group, r.Topic)
	if err != nil {
		l.b.finish(to, err)
		return
	}
	if r.Only == popping.Take {
		l.b.Stats.Pops.Add(1)
	}
	if c.Traits().Memberless {
		l.b.Clients.ForgetKafkaCommits(string(r.Group))
	}
	r.Wait = min(r.Wait, maxWait)
	if r.Only != popping.Ask && l.b.store.Budget.Owes(r.Group) {
		l.receiveAfter(l.b.popping.AwaitDiskPermit, c, r.Clone(), to)
		return
	}
	l.receive(admitted, c, r, to)
}

// receiveAgain admits and serves a pop that has waited for something else than messages.
func (l *Loop) receiveAgain(c *Caller, r *popping.Request, to Reply) {
	admitted, err := l.pass.tx.AdmitRead(&c.Identity, r.Group, r.Topic)
	if err != nil {
		l.b.finish(to, err)
		return
	}
	l.receive(admitted, c, r, to)
}

// receiveAfter serves a pop once its group has a permit to read the disk. If a limit denies the permit, the client is told to ask again.
func (l *Loop) receiveAfter(awaitPermit func(context.Context, *popping.Request) error, c *Caller, r *popping.Request, to Reply) {
	l.read(l.b.consumers, to, func(ctx context.Context, _ Reply) error {
		switch err := awaitPermit(ctx, r); {
		case errors.Is(err, diskbudget.ErrLimited):
			to.Conn.Run(func() { l.deliver(to, l.pass.pop.Nothing(r, true)) })
		case err != nil:
			return err
		default:
			to.Conn.Run(func() { l.receiveAgain(c, r, to) })
		}
		return nil
	})
}

func (l *Loop) receive(admitted admission.AdmittedRead, c *Caller, r *popping.Request, to Reply) {
	if l.refuseIfFollower(to) {
		return
	}
	if r.Only != popping.Ask && to.Conn.Full() { // before the messages are the client's
		own := r.Clone()
		to.Conn.Later(func() { l.receiveAgain(c, own, to) })
		return
	}
	if l.Admission().RestrictsLook(r.Group) && l.b.Audit.ReadAuditIsDue(c, string(r.Topic)) {
		own := r.Clone()
		l.Go(to, prepare(l.b.auditRead(c, own.Topic), func() { l.receiveAgain(c, own, to) }))
		return
	}
	r.Client, r.Exclusive = c.Client(), c.Traits().PopsOnly
	got, err := l.pass.pop.Pop(admitted, r)
	switch {
	case err != nil:
		l.receiveFailed(c, r.Clone(), to, err)
	case r.Wait > 0 && got.Idle() && !to.Conn.HalfClosed():
		l.parkPop(c, r, got, to)
	default:
		l.answerPop(to, got)
	}
}

// receiveFailed goes on with a pop that the pass could not serve.
func (l *Loop) receiveFailed(c *Caller, r *popping.Request, to Reply, err error) {
	again := func() { l.receiveAgain(c, r, to) }
	switch {
	case errors.Is(err, store.ErrNewGroup):
		l.Go(to, prepare(func(ctx context.Context) error {
			attributes := maps.Clone(r.GroupAttributes())
			if attributes == nil {
				attributes = clients.NewGroupAttributes(c)
			}
			return l.b.Registry.EnsureGroupsWith(ctx, []string{string(r.Group)}, attributes)
		}, again))
	case !errors.Is(err, store.ErrCold):
		l.b.finish(to, err)
	case r.Only == popping.Ask: // something old is there
		l.deliver(to, l.pass.pop.Nothing(r, true))
	default:
		l.receiveAfter(l.b.popping.Warm, c, r, to)
	}
}

// answerPop answers a pop: if it has taken messages, when that is stored.
func (l *Loop) answerPop(to Reply, got *popping.Popped) {
	if !got.Writes() {
		l.deliver(to, got)
		return
	}
	l.cur.pops, l.cur.popped = append(l.cur.pops, to), append(l.cur.popped, got)
}

// deliver answers a pop as soon as the connection can take the answer.
func (l *Loop) deliver(to Reply, got *popping.Popped) {
	if got.Count() > 0 && !to.Conn.HasCapacity(got.Bytes()) {
		to.Conn.Later(func() { l.deliver(to, got) })
		return
	}
	if n := got.Taken(); n > 0 {
		l.b.Stats.Popped.Add(int64(n))
		l.b.Stats.PoppedBytes.Add(int64(got.Bytes()))
	}
	if to.Conn.Received(to, got) == nil {
		l.pass.pop.Recycle(got)
		return
	}
	l.read(l.b.consumers, to, func(ctx context.Context, to Reply) error { // if this fails, the messages come again when their time is over
		if err := l.b.popping.Load(ctx, got); err != nil {
			return err
		}
		return to.Conn.Received(to, got)
	})
}

// waitingPop is a pop that waits for messages (a long poll).
type waitingPop struct {
	waiterSlot
	pop popping.Waiting
}

func (l *Loop) parkPop(c *Caller, r *popping.Request, got *popping.Popped, to Reply) {
	w := &waitingPop{}
	if !l.polls.Add(&w.pop.Poll, w, got.MaxWait(r.Wait), l.pass.tx.Config.MaxWaiters) {
		got.Crowded = true
		l.deliver(to, got)
		return
	}
	l.park(w, c, to)
	l.pass.pop.Park(&w.pop, r, got)
	l.pass.pop.Recycle(got)
}

// Retry implements longpoll.Request.
func (w *waitingPop) Retry(due bool) {
	l, r := w.loop, &w.pop.Request
	if w.outdated() {
		w.answer(l.pass.pop.Nothing(r, true))
		return
	}
	admitted, ok := w.readmit(r.Group, r.Topic)
	if !ok {
		return
	}
	if r.Only != popping.Ask && w.to.Conn.Full() {
		if due {
			w.answer(l.pass.pop.Nothing(r, true))
			return
		}
		w.pop.Pause()
		w.to.Conn.Later(w.pop.Resume)
		return
	}
	got, err := l.pass.pop.Pop(admitted, r)
	switch left := w.pop.Left(); {
	case errors.Is(err, store.ErrCold): // the client's next request is served beside the passes
		w.answer(l.pass.pop.Nothing(r, true))
	case err != nil:
		w.end()
		l.b.finish(w.to, err)
	case !got.Idle() || left <= 0:
		w.answer(got)
	default:
		l.polls.Reschedule(&w.pop.Poll, got.MaxWait(left))
		l.pass.pop.UpdateBlocked(&w.pop, got)
		l.pass.pop.Recycle(got)
	}
}

func (w *waitingPop) answer(got *popping.Popped) {
	if !got.Writes() {
		w.end()
	} else if wakeNext := w.leave(); wakeNext != nil { // after Submit: a pop of another loop that reached the log first would not count
		w.loop.after = append(w.loop.after, wakeNext)
	}
	w.loop.answerPop(w.to, got)
}

func (w *waitingPop) end() {
	if wakeNext := w.leave(); wakeNext != nil {
		wakeNext()
	}
}

// leave ends the wait. See [popping.Waiting.Unpark] for wakeNext.
func (w *waitingPop) leave() (wakeNext func()) {
	w.loop.polls.Remove(&w.pop.Poll)
	w.unpark()
	return w.pop.Unpark()
}
