package pop

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/backoff"
	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/group"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Options are the settings of a Receiver.
type Options struct {
	Subscriptions map[string]*protocol.SubscriptionData // by topic, as the servers know it
	Ordered       bool
	FromFirst     bool          // a new group begins with the oldest message
	Invisible     time.Duration // for how long a message is leased
	Renew         time.Duration // until when after its arrival a lease is renewed; 0: it is not
	Buffer        int           // leases that the application may have

	Found func()      // is called when there is a broker to receive from
	Ended func(error) // is called with the outcome of each lease that ends before Abandon

	ErrBusy, ErrExpired error // those of package client, which refusals match
}

// Receiver pops the messages of one member. It is safe for concurrent use.
type Receiver struct {
	m          *group.Member
	o          Options
	ctx        context.Context //nolint:containedctx // the member's life
	sources    atomic.Pointer[[]*source]
	roundRobin atomic.Uint32 // the source that is asked first

	mu   sync.Mutex
	out  map[*Lease]struct{} // what the application has
	news chan struct{}       // closed and replaced to wake waiting calls
}

// New makes a receiver that works until ctx ends. Receive may be called after Options.Found was.
func New(ctx context.Context, m *group.Member, o Options) *Receiver {
	return &Receiver{m: m, o: o, ctx: ctx, out: map[*Lease]struct{}{}, news: make(chan struct{})}
}

// Receive waits for messages, and returns at most n. It tries again after errors that may pass, until ctx ends; ctx has to end with the receiver.
// The caller passes the messages that the application gets to Track.
func (r *Receiver) Receive(ctx context.Context, n int) ([]*Lease, error) {
	var problem error
	rest, idle := backoff.First, time.Duration(0)
	for ctx.Err() == nil {
		start := time.Now()
		capacity, err := r.awaitCapacity(ctx, n)
		if err != nil {
			problem = err
			break
		}
		got, err := r.round(ctx, min(capacity, MaxMessages))
		switch {
		case len(got) > 0:
			return got, nil
		case err == nil:
			problem, rest = nil, backoff.First
			idle = min(2*idle+time.Millisecond, backoff.Idle)
			if time.Since(start) > backoff.Idle {
				idle = 0
			}
			period.Sleep(ctx, idle) // the server does not wait: what there was is not for us, or somebody was faster
		case ctx.Err() != nil:
		case !cluster.Transient(err):
			return nil, fmt.Errorf("receive: %w", err)
		default:
			problem = err
			period.Sleep(ctx, rest) // the loop looks whether ctx has ended
			rest = backoff.Next(rest)
		}
	}
	switch {
	case r.ctx.Err() != nil:
		return nil, fmt.Errorf("receiver: %w", cluster.ErrClosed)
	case problem != nil:
		return nil, fmt.Errorf("receive: %w: %w", ctx.Err(), problem)
	}
	return nil, ctx.Err()
}

// MaxMessages is how many messages servers give at a time.
const MaxMessages = 32

// awaitCapacity waits until the application may have more messages, and returns how many, at most n.
func (r *Receiver) awaitCapacity(ctx context.Context, n int) (int, error) {
	for {
		r.mu.Lock()
		capacity, news := r.o.Buffer-len(r.out), r.news
		r.mu.Unlock()
		if capacity > 0 {
			return min(capacity, n), nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return 0, fmt.Errorf("%w: %d are neither acknowledged nor put off (option Buffer)", inflight.ErrFull, r.o.Buffer)
		}
	}
}

// Track records that the application has messages, which then count against Options.Buffer and are renewed.
func (r *Receiver) Track(leases []*Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range leases {
		r.out[l] = struct{}{}
	}
}

// Owns reports whether a lease came from this receiver.
func (r *Receiver) Owns(l *Lease) bool { return l != nil && l.from.r == r }

// End records the result of a message. Only the first call for a lease counts.
func (r *Receiver) End(l *Lease, err error) {
	r.mu.Lock()
	_, out := r.out[l]
	delete(r.out, l)
	if out {
		l.ended, l.failed = true, err != nil
	}
	if len(r.out) == r.o.Buffer-1 || r.o.Ordered && r.blocksOthers(l) {
		r.wake()
	}
	r.mu.Unlock()
	if out {
		r.o.Ended(err)
		l.Done(err)
	}
}

// blocksOthers reports whether messages wait for the end of a lease. mu is held.
func (r *Receiver) blocksOthers(l *Lease) bool {
	return slices.ContainsFunc(l.from.left, func(p *poll) bool { return slices.Contains(p.before, l) })
}

// Abandon ends all leases with an error. Their messages come again when their time is over.
func (r *Receiver) Abandon(err error) {
	r.mu.Lock()
	left := r.out
	r.out = map[*Lease]struct{}{}
	r.mu.Unlock()
	for l := range left {
		l.Done(err)
	}
}

// wake wakes the waiting calls. mu is held.
func (r *Receiver) wake() {
	close(r.news)
	r.news = make(chan struct{})
}
