package dedup

import (
	"context"
	"sync"
	"time"
)

// leaseRenewer keeps extending the lease on a message while the message's handler runs.
type leaseRenewer struct {
	d     *Dedup
	claim *claim

	ctx    context.Context // the handler's context; ends when another handler may have taken over the message
	cancel context.CancelCauseFunc
	expiry *time.Timer // cancels ctx when the lease expires, even if a renewal is blocked

	renewCtx       context.Context // context of the lease renewals; outlives ctx, because a cancelled handler may still be running
	cancelRenewals context.CancelFunc

	mu      sync.Mutex // held while the lease is being renewed; guards the timer in the field renewal
	renewal *time.Timer
}

func (d *Dedup) startRenewer(ctx context.Context, c *claim, until time.Time) *leaseRenewer {
	l := &leaseRenewer{d: d, claim: c}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.renewCtx, l.cancelRenewals = context.WithCancel(context.WithoutCancel(ctx))
	l.expiry = time.AfterFunc(time.Until(until), func() { l.cancel(ErrOvertaken) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewal = time.AfterFunc(l.renewalDelay(until), l.renew)
	return l
}

// renewalDelay returns the time until the next renewal, which is due after a third of the lease. until is the end of the lease.
func (l *leaseRenewer) renewalDelay(until time.Time) time.Duration {
	return time.Until(until) - l.d.o.lease/3*2
}

func (l *leaseRenewer) renew() {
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
	l.renewal.Reset(l.renewalDelay(until))
}

// stop ends the lease renewals and waits for one that is in progress. A late renewal could otherwise overwrite the caller's next write to
// the store, which marks the message as done or releases the lease.
func (l *leaseRenewer) stop() {
	l.cancel(nil)
	l.cancelRenewals()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renewal.Stop()
	l.expiry.Stop()
}
