package client

import (
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// orderly has each queue handled by one worker at a time, in order.
type orderly struct {
	c     *Consumer
	slots chan struct{} // semaphore that limits running handlers
}

func (o *orderly) add(l *assignedQueue, _ *batch) { o.schedule(l) }

// schedule starts a worker for a queue, unless one is running.
func (o *orderly) schedule(l *assignedQueue) {
	l.mu.Lock()
	begin := !l.busy && l.fetched.Oldest().Batch != nil && !l.fetched.Stopped()
	if begin {
		l.busy = true
	}
	l.mu.Unlock()
	if begin {
		l.m.tag.Go(func() { o.work(l) })
	}
}

// first returns the oldest unfinished message.
func (l *assignedQueue) first() item {
	l.mu.Lock()
	defer l.mu.Unlock()
	it := l.fetched.Oldest()
	if it.Batch == nil {
		l.busy = false
	}
	return it
}

// work handles the buffered messages of a queue until it has to wait.
func (o *orderly) work(l *assignedQueue) {
	for it := l.first(); it.Batch != nil; it = l.first() {
		wait, goOn := o.one(l, it)
		if !goOn {
			return
		}
		if wait > 0 {
			time.AfterFunc(wait, func() {
				l.mu.Lock()
				l.busy = false
				l.mu.Unlock()
				o.schedule(l)
			})
			return
		}
	}
}

// confirmOwnership waits until the ownership of the queue's lock is certain, and reports whether the member has it.
func (l *assignedQueue) confirmOwnership() bool {
	for !l.Owns() {
		if !period.Sleep(l.ctx, minSuspend) {
			return false
		}
	}
	return true
}

// How long an ordered queue waits after a failure. The values are those of RocketMQ's clients.
const (
	suspend    = time.Second
	minSuspend = 10 * time.Millisecond
	maxSuspend = 30 * time.Second
)

// one handles one message. It returns how long the queue must then wait, or that the queue has been stopped.
func (o *orderly) one(l *assignedQueue, it item) (wait time.Duration, goOn bool) {
	select {
	case o.slots <- struct{}{}:
		defer func() { <-o.slots }()
	case <-l.ctx.Done():
		return 0, false
	}
	if !l.enter() {
		return 0, false
	}
	defer l.exit()
	if l.fetched.IsStale(it.Batch) {
		return 0, true
	}
	if !l.Owns() {
		return minSuspend, true // it is being renewed, or the queue lost
	}
	return o.c.settleInOrder(l, it, o.c.consume(l, it.Message()))
}

// settleInOrder acts on a handler's result. It returns the wait before the next attempt, 0 if the message is finished, or that the queue
// has been stopped.
func (k *Consumer) settleInOrder(l *assignedQueue, it item, err error) (wait time.Duration, goOn bool) {
	d := it.Message()
	if !l.confirmOwnership() {
		return 0, false // somebody else may have the queue: it is for them to say what becomes of the message
	}
	if err == nil {
		k.m.stats.consumed.Add(1)
		l.markFinished(it)
		return 0, true
	}
	k.logFailure(d, err)
	if most := k.m.o.attempts; levelOf(err) < 0 || most > 0 && d.Attempt >= most {
		if l.sendBack(d, -1, err) != nil {
			return 0, false
		}
		l.markFinished(it)
		return 0, true
	}
	d.Attempt++
	wait = suspend
	if p, ok := errors.AsType[*retryLaterError](err); ok {
		wait = min(max(p.after, minSuspend), maxSuspend)
	}
	return wait, true
}
