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

// failover is what a replicated broker has besides.
type failover struct {
	routes  *Routes
	suspect atomic.Bool // its node has failed, and no name server has been asked since

	turn  chan struct{} // taken by who asks
	asked time.Time

	watched []*Link // guarded by the mutex of the Links
}

// replicate notes that brokers are replicated. The caller holds the lock.
func (r *Routes) replicate(names []string) {
	for _, name := range names {
		if b := r.brokers[name]; b != nil && !b.Replicated() {
			b.failover.Store(&failover{routes: r, turn: make(chan struct{}, 1)})
			b.conn.Store(nil) // it is not watched yet
		}
	}
}

// Replicated tells whether another node takes over when that of b fails.
func (b *Broker) Replicated() bool { return b.failover.Load() != nil }

// FailsOver tells whether another node of b may do what has failed with err, and has it looked for.
func (b *Broker) FailsOver(err error) bool {
	return err != nil && (!errors.Is(err, ErrRefused) || errors.Is(err, ErrLeaderless) || errors.Is(err, ErrStopping)) &&
		!errors.Is(err, context.Canceled) && !errors.Is(err, ErrClosed) && b.suspect()
}

// JustMoved asks where b is, and tells whether it has come there so recently that other clients may still be looking for it.
func (b *Broker) JustMoved(ctx context.Context) bool {
	if !b.suspect() {
		return false
	}
	b.relocate(ctx, b.failover.Load())
	return ctx.Err() == nil && time.Since(time.Unix(0, b.movedAt.Load())) < 3*b.links.o.Timeout
}

// suspect says that the node of b does not serve. It tells whether b is replicated; then the next Link looks for it.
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

// relocate asks where a suspect is, once for all who wait. Without an answer it stays where it was.
func (b *Broker) relocate(ctx context.Context, f *failover) {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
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
