package client

import (
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// orderly has each queue handled by one worker at a time, in order.
type orderly struct {
	c    *Consumer
	room chan struct{} // taken by handlers that run
}

func (o *orderly) add(l *lane, _ *batch) { o.schedule(l) }

// schedule has a queue worked on, unless somebody does.
func (o *orderly) schedule(l *lane) {
	l.mu.Lock()
	begin := !l.busy && len(l.batches) > 0 && !l.gone.Load()
	if begin {
		l.busy = true
	}
	l.mu.Unlock()
	if begin {
		l.m.tag.Go(func() { o.work(l) })
	}
}

// first is the oldest message that is not done.
func (l *lane) first() (*batch, int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.batches) == 0 {
		l.busy = false
		return nil, 0
	}
	b := l.batches[0]
	return b, len(b.msgs) - int(b.left.Load())
}

// work handles what is there of a queue, until it has to wait.
func (o *orderly) work(l *lane) {
	for b, i := l.first(); b != nil; b, i = l.first() {
		wait, goOn := o.one(l, b, i)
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

// still waits until it is certain whether the queue is ours, and tells.
func (l *lane) still() bool {
	for !l.ours(time.Now()) {
		if !period.Sleep(l.ctx, minSuspend) {
			return false
		}
	}
	return true
}

// How long an ordered queue waits after a failure: as RocketMQ's clients have it.
const (
	suspend    = time.Second
	minSuspend = 10 * time.Millisecond
	maxSuspend = 30 * time.Second
)

// one has a message handled. It tells how long the queue has to wait then, or that it is over.
func (o *orderly) one(l *lane, b *batch, i int) (wait time.Duration, goOn bool) {
	select {
	case o.room <- struct{}{}:
		defer func() { <-o.room }()
	case <-l.ctx.Done():
		return 0, false
	}
	if !l.enter() {
		return 0, false
	}
	defer l.exit()
	if l.void(b) {
		return 0, true
	}
	if !l.ours(time.Now()) {
		return minSuspend, true // it is being renewed, or the queue lost
	}
	return o.c.settleInOrder(b, i, o.c.consume(l, &b.msgs[i]))
}

// settleInOrder does what the result of a handler asks for. It tells how long the queue has to wait for the next attempt, 0 if the message is done,
// or that the queue is over.
func (k *Consumer) settleInOrder(b *batch, i int, err error) (wait time.Duration, goOn bool) {
	l, d := b.lane, &b.msgs[i]
	if !l.still() {
		return 0, false // somebody else may have the queue: it is for them to say what becomes of the message
	}
	if err == nil {
		k.m.stats.consumed.Add(1)
		l.did(b, i)
		return 0, true
	}
	k.complain(d, err)
	if most := k.m.o.attempts; levelOf(err) < 0 || most > 0 && d.Attempt >= most {
		if l.sendBack(d, -1) != nil {
			return 0, false
		}
		l.did(b, i)
		return 0, true
	}
	d.Attempt++
	wait = suspend
	if p, ok := errors.AsType[*postponed](err); ok {
		wait = min(max(p.after, minSuspend), maxSuspend)
	}
	return wait, true
}
