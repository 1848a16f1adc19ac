package remoting

import (
	"context"
	"sync"
	"time"
)

// Within is context.WithTimeout for work that usually ends long before the deadline: it starts a timer only if Done is called.
// Call release when the context is no longer used.
func Within(ctx context.Context, d time.Duration) (limited context.Context, release context.CancelFunc) {
	at := time.Now().Add(d)
	if earlier, ok := ctx.Deadline(); ok && earlier.Before(at) {
		at = earlier
	}
	l := &limit{Context: untimed(ctx), at: at}
	return l, l.release
}

// limit is what Within returns: a context with a deadline.
type limit struct {
	context.Context // the parent, which is never a limit itself
	at              time.Time

	mu    sync.Mutex
	timed context.Context // with a timer; nil until somebody waits
	stop  context.CancelFunc
}

func (l *limit) Deadline() (time.Time, bool) { return l.at, true }

func (l *limit) Done() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timed == nil {
		l.timed, l.stop = context.WithDeadline(l.Context, l.at)
	}
	return l.timed.Done()
}

// inner returns the context with the timer if there is one, and otherwise the parent.
func (l *limit) inner() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timed != nil {
		return l.timed
	}
	return l.Context
}

func (l *limit) Err() error {
	err := l.inner().Err()
	if err == nil && !time.Now().Before(l.at) {
		<-l.Done() // which is about to be closed, so that both say the same
		err = l.inner().Err()
	}
	return err
}

// Value lets package context find the one with the timer, which others can then be derived from cheaply.
func (l *limit) Value(key any) any { return l.inner().Value(key) }

func (l *limit) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stop != nil {
		l.stop()
	}
}

// untimed returns ctx without the deadline that Within has added.
func untimed(ctx context.Context) context.Context {
	if l, ok := ctx.(*limit); ok {
		return l.Context
	}
	return ctx
}
