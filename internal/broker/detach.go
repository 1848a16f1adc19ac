package broker

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/pool"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Task is the part of a request that may block. It answers by itself, unless it returns an error.
type Task func(ctx context.Context, to Reply) error

// taskTime is the time limit of a task. It is twice the 5 s that clients wait, and corresponds to RocketMQ's fast failure for
// administration.
const taskTime = 10 * time.Second

var (
	errPoolFull = refusal.New(refusal.Busy, "[OVERLOAD]system busy, start flow control for a while: too many requests wait that may need the disk (pool-queue)")
	errPanic    = errors.New("the request failed in the server: see its log")
)

// Go runs a task on the broker's pool, or refuses the request when too many wait for that.
func (l *Loop) Go(to Reply, t Task) {
	if !l.b.pool.Go(l.detach(to, t), true) {
		l.b.finish(to, errPoolFull)
	}
}

// GoBranch is like Go, for a step of an XA branch.
func (l *Loop) GoBranch(to Reply, t Task) { l.read(l.b.syncing, to, t) }

// GoRead is like Go, for a task that reads much from the disk. The task waits until the connection can take its answer, and may wait long
// for the budget of disk reads. It therefore runs on a separate pool.
func (l *Loop) GoRead(to Reply, t Task) {
	l.read(l.b.readers, to, func(ctx context.Context, detached Reply) error {
		if !to.Conn.Full() {
			return t(ctx, detached)
		}
		to.Conn.Run(func() { to.Conn.Later(func() { l.GoRead(to, t) }) })
		return nil
	})
}

// read runs a task on a pool that does not grow.
func (l *Loop) read(on *pool.Pool, to Reply, t Task) {
	if !on.Go(l.detach(to, t), false) {
		l.b.finish(to, errPoolFull)
	}
}

// GoAsk is like Go, for a task that occupies this many bytes while it waits for another client. The task gets its own goroutine.
func (l *Loop) GoAsk(to Reply, bytes int, t Task) {
	if err := l.b.callbacks.Go(l.b.Config(), bytes, l.detach(to, t)); err != nil {
		l.b.finish(to, err)
	}
}

// detach wraps a task to run on another goroutine. A panic in the task fails only its request.
func (l *Loop) detach(to Reply, t Task) func() {
	b, parent := l.b, l.b.store.InTerm(l.ctx, l.Term())
	to.Detached = true
	return func() {
		ctx, cancel := context.WithTimeout(parent, taskTime)
		defer cancel()
		defer func() {
			if p := recover(); p != nil {
				b.store.Log.Error("request failed", "panic", p, "stack", string(debug.Stack()))
				b.finish(to, errPanic)
			}
		}()
		if err := t(ctx, to); err != nil {
			b.finish(to, err)
		}
	}
}

// prepare returns a task that runs first, and then schedules then in a pass to serve the request again.
func prepare(first func(context.Context) error, then func()) Task {
	return func(ctx context.Context, to Reply) error {
		err := first(ctx)
		if err == nil {
			to.Conn.Run(then)
		}
		return err
	}
}

// Rest is the remaining work of a request, which may block and must finish before the answer. It is nil if there is none.
type Rest func(context.Context) error

// complete runs the remaining work of a request that has no result, and then answers the request.
func (l *Loop) complete(to Reply, rest Rest) {
	if rest == nil {
		l.b.finish(to, nil)
		return
	}
	l.Go(to, func(ctx context.Context, to Reply) error {
		l.b.finish(to, rest(ctx))
		return nil
	})
}
