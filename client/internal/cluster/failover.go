package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/remoting"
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
}

// replicate notes that a broker is replicated. The caller holds the lock.
func (r *Routes) replicate(name string) {
	if b := r.brokers[name]; b != nil && !b.Replicated() {
		b.failover.Store(&failover{routes: r, turn: make(chan struct{}, 1)})
	}
}

// Replicated tells whether another node takes over when that of b fails.
func (b *Broker) Replicated() bool { return b.failover.Load() != nil }

// Suspect says that the node of b does not serve. It tells whether b is replicated; then the next Link looks for it.
func (b *Broker) Suspect() bool {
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
		k, err := b.links.Get(ctx, addr)
		if err == nil {
			if b.conn.Store(k); b.Address() != addr {
				b.conn.Store(nil)
			}
			return k, nil
		}
		if f.suspect.Store(true); ctx.Err() != nil || errors.Is(err, ErrClosed) || remoting.FailsFast(ctx) {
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
	if !f.suspect.Load() {
		return
	}
	select {
	case <-time.After(relocatePause - time.Since(f.asked)):
	case <-ctx.Done():
		return
	}
	if addrs, _ := f.routes.registered(ctx); addrs[b.Name] != "" {
		b.moved(addrs[b.Name])
	}
	f.asked = time.Now()
	f.suspect.Store(false)
}

// abandon closes the connection to the node that a suspect has left, so that nobody goes on waiting for answers there.
func (b *Broker) abandon(addr string) {
	f := b.failover.Load()
	if f == nil || !f.suspect.Load() {
		return
	}
	b.links.mu.Lock()
	defer b.links.mu.Unlock()
	if k := b.links.by[addr]; k != nil && b.links.ctx.Err() == nil {
		f.routes.running.Go(func() {
			if <-k.ready; k.err == nil {
				_ = k.Close() // it has no error to give
			}
		})
	}
}
