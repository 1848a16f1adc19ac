package dedup

import (
	"context"
	"sync"
	"time"
)

// lease renews a claim while its handler runs.
type lease struct {
	d     *Dedup
	claim *claim

	ctx    context.Context // ends when the work may be another's
	cancel context.CancelCauseFunc
	expiry *time.Timer // ends ctx in time, also while the store does not answer

	renewCtx context.Context // of renewals: a handler that was told to stop may still be at work
	release  context.CancelFunc

	mu      sync.Mutex // is held while the lease is renewed, and guards the following
	renewal *time.Timer
}

func (d *Dedup) startLease(ctx context.Context, c *claim, until time.Time) *lease {
	l := &lease{d: d, claim: c}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.renewCtx, l.release = context.WithCancel(context.WithoutCancel(ctx))
	l.expiry = time.AfterFunc(time.Until(until), func() { l.cancel(ErrOvertaken) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewal = time.AfterFunc(l.due(until), l.renew)
	return l
}

// due returns the time until a third of the lease with the given end has passed.
func (l *lease) due(until time.Time) time.Duration { return time.Until(until) - l.d.o.lease/3*2 }

func (l *lease) renew() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renewCtx.Err() != nil {
		return
	}
	until := time.Now().Add(l.d.o.lease)
	ctx, cancel := context.WithDeadline(l.renewCtx, until)
	defer cancel()
	if ours, err := l.claim.renew(ctx); err == nil {
		if !ours {
			l.cancel(ErrOvertaken)
			return
		}
		l.expiry.Reset(time.Until(until))
	}
	l.renewal.Reset(l.due(until))
}

// end stops renewing and waits for a running renewal, which could overwrite the result that is recorded next.
func (l *lease) end() {
	l.cancel(nil)
	l.release()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewal.Stop()
	l.expiry.Stop()
}
