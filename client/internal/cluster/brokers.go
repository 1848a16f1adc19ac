package cluster

import (
	"context"
	"sync/atomic"
	"time"
)

// Broker is one broker of the cluster, with its recent health and latency. Its address may change.
type Broker struct {
	Name  string
	links *Links
	addr  atomic.Pointer[string] // of its master, or "" while it has none
	conn  atomic.Pointer[Link]
	spool atomic.Pointer[Link] // on which the last message was spooled; nil: it was not

	failover atomic.Pointer[failover] // nil: it is not replicated
	movedAt  atomic.Int64             // when its address changed last (unix ns)

	until   atomic.Int64 // it is left alone so long (unix ns), and after that until a single message got through
	pause   atomic.Int64 // how long it was left alone the last time (ns)
	latency atomic.Int64 // of its answers to producers with PickFastest (ns), a moving mean
	limit   atomic.Int64 // how large a body may be, or 0 while it was not asked
}

// How long a failed broker is avoided. The time doubles with each failure.
const (
	firstPause = 500 * time.Millisecond
	maxPause   = 30 * time.Second
)

// Conn returns the open connection to b, or nil.
func (b *Broker) Conn() *Link {
	if k := b.conn.Load(); k != nil && k.Err() == nil {
		return k
	}
	return nil
}

// SendConn is Conn for sends. The connection to a node that spools messages is kept during the search for the leader, because that search
// waits for an election.
func (b *Broker) SendConn() *Link {
	if k := b.Conn(); k != nil {
		return k
	}
	if k := b.spool.Load(); k != nil && k.Err() == nil && k.Addr == b.Address() {
		return k
	}
	return nil
}

// SendLink is Link for messages: see SendConn.
func (b *Broker) SendLink(ctx context.Context) (*Link, error) {
	if k := b.SendConn(); k != nil {
		return k, nil
	}
	return b.Link(ctx)
}

// RecordSpool records whether the server spooled a message that was sent on k.
func (b *Broker) RecordSpool(k *Link, spooled bool) {
	if spooled {
		b.spool.Store(k)
	} else if b.spool.Load() != nil {
		b.spool.Store(nil)
	}
}

// Latency returns the moving average of the broker's send latency.
func (b *Broker) Latency() time.Duration { return time.Duration(b.latency.Load()) }

// Address returns the host:port of the broker's master.
func (b *Broker) Address() string { return *b.addr.Load() }

// Link returns the connection to b, and connects if there is none.
func (b *Broker) Link(ctx context.Context) (*Link, error) {
	if conn := b.Conn(); conn != nil {
		return conn, nil
	}
	if f := b.failover.Load(); f != nil {
		return b.follow(ctx, f)
	}
	conn, err := b.links.Get(ctx, b.Address())
	if err != nil {
		return nil, err
	}
	b.use(conn)
	return conn, nil
}

// use makes k the connection to b. The connection may be an old one: it has had no heartbeats while b was elsewhere, and the leader may not know its groups.
func (b *Broker) use(k *Link) {
	if b.conn.Load() != k {
		k.Forgotten()
	}
	b.conn.Store(k)
}

// Greeted is like Link, but first ensures that the broker has had a heartbeat with the client's current groups.
func (b *Broker) Greeted(ctx context.Context) (*Link, error) {
	k, err := b.Link(ctx)
	if err != nil {
		return nil, err
	}
	return k, b.links.Greet(ctx, k)
}

// moved takes a new address.
func (b *Broker) moved(addr string) {
	if old := b.addr.Swap(&addr); old != nil && *old != addr {
		b.conn.Store(nil)
		b.movedAt.Store(time.Now().UnixNano())
	}
}

// RecordFailure records a failure, so that b is avoided for a while.
func (b *Broker) RecordFailure(now time.Time) {
	pause := min(max(2*b.pause.Load(), int64(firstPause)), int64(maxPause))
	b.spool.Store(nil)
	b.pause.Store(pause)
	b.until.Store(now.UnixNano() + pause)
}

// RecordSuccess records that b has responded.
func (b *Broker) RecordSuccess() {
	if b.until.Load() != 0 {
		b.until.Store(0)
		b.pause.Store(0)
	}
}

// RecordLatency records the latency of a send.
func (b *Broker) RecordLatency(d time.Duration) {
	old := b.latency.Load()
	b.latency.Store(old + (int64(d)-old)/8)
}

// Usable reports whether a message may be sent to b. After a backoff, one trial send is allowed, and others must wait for its result.
func (b *Broker) Usable(now int64) bool {
	until := b.until.Load()
	return until == 0 || until < now && b.until.CompareAndSwap(until, now+max(b.pause.Load(), int64(firstPause)))
}
