package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// A replicated broker is not waited for at its address: the name servers are asked where it is now. They answer as soon as a leader is elected.

// relocatePause is the least time between two such questions.
const relocatePause = 50 * time.Millisecond

// failover is the extra state of a replicated broker.
type failover struct {
	routes  *Routes
	suspect atomic.Bool // its node has failed, and no name server has been asked since

	queryLock chan struct{} // a lock, held during a query for the broker's address
	asked     time.Time

	watched []*Link // guarded by the mutex of the Links
}

// replicate records that the named brokers are replicated. The caller holds the lock.
func (r *Routes) replicate(names []string) {
	for _, name := range names {
		if b := r.brokers[name]; b != nil && !b.Replicated() {
			b.failover.Store(&failover{routes: r, queryLock: make(chan struct{}, 1)})
			b.conn.Store(nil) // it is not watched yet
		}
	}
}

// Replicated reports whether another node takes over when b's node fails.
func (b *Broker) Replicated() bool { return b.failover.Load() != nil }

// FailsOver reports whether another replica of b may serve the request that failed with err, and if so triggers a search for it.
func (b *Broker) FailsOver(err error) bool {
	return err != nil && (!errors.Is(err, ErrRefused) || errors.Is(err, ErrLeaderless) || errors.Is(err, ErrStopping)) &&
		!errors.Is(err, context.Canceled) && !errors.Is(err, ErrClosed) && b.suspect()
}

// JustMoved refreshes b's address, and reports whether b moved so recently that other clients may still be looking for it.
func (b *Broker) JustMoved(ctx context.Context) bool {
	if !b.suspect() {
		return false
	}
	b.relocate(ctx, b.failover.Load())
	return ctx.Err() == nil && time.Since(time.Unix(0, b.movedAt.Load())) < 3*b.links.o.Timeout
}

// suspect says that the node of b does not serve. It reports whether b is replicated; then the next Link looks for it.
func (b *Broker) suspect() bool {
	f := b.failover.Load()
	if f != nil {
		f.suspect.Store(true)
		b.conn.Store(nil)
	}
	return f != nil
}

// follow connects to a replicated broker, wherever it is.
func (b *Broker) follow(ctx context.Context, f *failover) (*Link, error) {
	ctx, cancel := context.WithTimeout(ctx, b.links.o.Timeout)
	defer cancel()
	for {
		b.relocate(ctx, f)
		addr := b.Address()
		try, cancel := context.WithTimeout(ctx, probeTime) // dialling goes on
		k, err := b.links.Get(try, addr)
		cancel()
		if err == nil {
			b.watch(f, k)
			b.use(k)
			if b.Address() != addr {
				b.conn.Store(nil)
			}
			return k, nil
		}
		f.suspect.Store(true)
		if ctx.Err() != nil || errors.Is(err, ErrClosed) || remoting.FailsFast(ctx) {
			return nil, err
		}
	}
}

// relocate looks up the address of a broker that may have moved, once for all waiting callers. Without a response the address is unchanged.
func (b *Broker) relocate(ctx context.Context, f *failover) {
	select {
	case f.queryLock <- struct{}{}:
		defer func() { <-f.queryLock }()
	case <-ctx.Done():
		return
	}
	if !f.suspect.Load() || !period.Sleep(ctx, relocatePause-time.Since(f.asked)) {
		return
	}
	if addrs, _ := f.routes.registered(ctx); addrs[b.Name] != "" {
		b.moved(addrs[b.Name])
	}
	f.asked = time.Now()
	f.suspect.Store(false)
}

// awaitsElection tells, after a pause, whether name servers that do not answer are asked again: they are nodes of a cluster, and no route is known to go on with.
func (r *Routes) awaitsElection(topic string, since time.Time) bool {
	r.mu.RLock()
	known := r.by[topic] != nil
	r.mu.RUnlock()
	return !known && time.Since(since) < failoverTimeouts*r.links.o.Timeout && slices.ContainsFunc(r.All(), (*Broker).Replicated) && period.Sleep(r.links.ctx, relocatePause)
}
