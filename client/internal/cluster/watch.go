package cluster

import (
	"context"
	"slices"
	"time"
)

// A machine that vanishes closes no connections, which a long poll or a wait for a reply would not notice. So connections to replicated
// brokers are probed.
const (
	// probeTime is the pause between two probes, and how long a node may be silent before the name servers are asked whether it still leads.
	probeTime = time.Second
	// drainTime is how long a connection to a former leader is kept for the long polls that are on it.
	drainTime = 30 * time.Second
)

// Conns lists the open connections to b, including those to former leaders, which pass the client's groups on to each new leader.
func (b *Broker) Conns() []*Link {
	conns := []*Link{b.Conn()}
	if f := b.failover.Load(); f != nil {
		b.links.mu.Lock()
		conns = slices.Clone(f.watched)
		b.links.mu.Unlock()
	}
	return slices.DeleteFunc(conns, func(k *Link) bool { return k == nil || k.Err() != nil })
}

// watch probes k while it is open, and replaces it afterwards.
func (b *Broker) watch(f *failover, k *Link) {
	l := b.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil || slices.Contains(f.watched, k) {
		return
	}
	f.watched = append(f.watched, k)
	f.routes.running.Go(func() {
		b.probe(f, k)
		_ = k.Close() // it has no error to give
		l.mu.Lock()
		f.watched = slices.DeleteFunc(f.watched, func(other *Link) bool { return other == k })
		l.mu.Unlock()
		b.reconnect()
	})
}

// probe returns when k is of no more use. Silence alone is not enough: the leader may only be slow.
func (b *Broker) probe(f *failover, k *Link) {
	l := b.links
	for led := time.Now(); time.Since(led) < drainTime; {
		select {
		case <-k.Done():
			return
		case <-time.After(probeTime):
		}
		ctx, cancel := context.WithTimeout(l.ctx, probeTime)
		err := l.Ping(ctx, k)
		if err == nil && k.Addr == b.Address() {
			_ = l.Greet(ctx, k) // the next probe tries again
		}
		cancel()
		if k.Addr == b.Address() && b.FailsOver(err) {
			b.relocate(l.ctx, f)
		}
		if k.Addr == b.Address() {
			led = time.Now()
		} else if err != nil {
			return
		}
	}
}

// reconnect sends the client's groups to the leader, which forgets them with a connection but needs them for replies and transaction
// checks. If that fails, the next probe or heartbeat does it.
func (b *Broker) reconnect() {
	b.suspect()
	_ = b.Repeat(b.links.ctx, func(ctx context.Context, k *Link) error {
		k.Forgotten()
		_ = b.links.Greet(ctx, k)
		return nil
	})
}
