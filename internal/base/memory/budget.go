package memory

import (
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// DefaultLimit is the budget of a process without a memory limit.
	DefaultLimit = 1 << 30
	// Free is how many bytes a request may reserve without being counted against the budget.
	Free = 256 << 10
	// MaxWait is how long a request waits before it is refused.
	MaxWait = 20 * time.Second

	minQueue    = 64 // requests of a client that may wait, however small the budget is
	stallPeriod = time.Second
)

// Budget limits the memory that all requests of a node may reserve. Any goroutine may use it.
type Budget struct {
	limit   atomic.Int64
	copies  atomic.Int64 // see CountCopies
	waiting atomic.Int64 // changed under mu

	mu      sync.Mutex // guards the following, and the clients and requests
	clients map[netip.Addr]*client
	queued  map[*client]struct{} // clients with waiters
	used    int64                // each client counts with at most its share
	running int                  // counted requests that do not wait
	stalls  *time.Timer          // set while requests wait
	stats   Stats
}

// Stats is a snapshot of a budget's usage and counters.
type Stats struct {
	Limit, Reserved, Waiting    int64
	Waits, Refused, Interrupted int64 // so far
}

// client is an IP address whose requests have reserved memory or wait for it.
type client struct {
	addr     netip.Addr
	used     int64
	running  int
	requests map[*request]struct{} // that are counted or wait
	queue    []*waiter             // requests with larger reservations come first, because they will release more
}

// waiter is a queued request for more bytes.
type waiter struct {
	reservation *Reservation
	bytes       int64
	since       time.Time
	granted     func() // called under Budget.mu; may be nil
	done        bool
}

// New returns a budget of limit bytes.
func New(limit int64) *Budget {
	b := &Budget{clients: map[netip.Addr]*client{}, queued: map[*client]struct{}{}}
	b.limit.Store(limit)
	return b
}

// SetLimit changes the size of the budget. Existing reservations are kept.
func (b *Budget) SetLimit(limit int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit.Store(limit)
	b.used = 0
	for _, c := range b.clients {
		b.used += min(c.used, b.share())
	}
	b.dispatch()
}

// Stats returns the current figures.
func (b *Budget) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.stats
	s.Limit, s.Reserved, s.Waiting = b.limit.Load(), b.copies.Load(), b.waiting.Load()
	for _, c := range b.clients {
		s.Reserved += c.used
	}
	return s
}

// Scarce reports whether any request is waiting for memory. It takes no lock.
func (b *Budget) Scarce() bool { return b.waiting.Load() > 0 }

// CountCopies adds or removes bytes of requests that are kept until another node has answered them. It takes no lock unless requests wait.
func (b *Budget) CountCopies(delta int64) {
	b.copies.Add(delta)
	if delta < 0 && b.Scarce() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.dispatch()
	}
}

// CapacityForCopies returns how many more bytes may be added with [Budget.CountCopies]. All copies together get the share of one client.
func (b *Budget) CapacityForCopies() int64 { return b.share() - b.copies.Load() }

func (b *Budget) share() int64 { return b.limit.Load() / 2 }

// change adds bytes and waiters to a request, and keeps the sums of its client and of the budget.
func (b *Budget) change(r *request, bytes int64, waiters int) {
	if r.client == nil && r.waiters+waiters == 0 && r.bytes+bytes <= Free {
		r.bytes += bytes
		return
	}
	c := b.clients[r.addr]
	if c == nil {
		c = &client{addr: r.addr, requests: map[*request]struct{}{}}
		b.clients[r.addr] = c
	}
	b.used -= min(c.used, b.share())
	c.used, c.running, b.running = c.used-counted(r.bytes), c.running-r.running(), b.running-r.running()
	r.bytes, r.waiters = r.bytes+bytes, r.waiters+waiters
	c.used, c.running, b.running = c.used+counted(r.bytes), c.running+r.running(), b.running+r.running()
	b.used += min(c.used, b.share())
	if r.bytes > Free || r.waiters > 0 {
		r.client, c.requests[r] = c, struct{}{}
		return
	}
	r.client = nil
	delete(c.requests, r)
	if len(c.requests) == 0 {
		delete(b.clients, c.addr)
	}
}

func counted(bytes int64) int64 {
	if bytes <= Free {
		return 0
	}
	return bytes
}

// ask grants bytes at once, or returns a waiter in the queue.
func (b *Budget) ask(h *Reservation, bytes int64) *waiter {
	r := h.request
	if r.ended || r.bytes+bytes <= Free {
		h.add(bytes)
		return nil
	}
	w := &waiter{reservation: h, bytes: bytes, since: time.Now()}
	b.change(r, 0, 1)
	c, at := r.client, len(r.client.queue)
	for at > 0 && counted(c.queue[at-1].reservation.request.bytes) < counted(r.bytes) {
		at--
	}
	c.queue, b.queued[c] = slices.Insert(c.queue, at, w), struct{}{}
	b.waiting.Add(1)
	b.dispatch()
	if w.done {
		return nil
	}
	return w
}

// wait registers granted to be called when the waiter gets its bytes.
func (b *Budget) wait(w *waiter, granted func()) {
	w.granted = granted
	b.stats.Waits++
	if b.stalls == nil {
		b.stalls = time.AfterFunc(stallPeriod, b.interruptStalled)
	}
}

// queueFull reports whether too many requests of a waiter's client wait. Each may have up to Free bytes in buffers.
func (b *Budget) queueFull(w *waiter) bool {
	return int64(len(w.reservation.request.client.queue)) > max(b.limit.Load()/Free, minQueue)
}

func (b *Budget) dequeue(w *waiter) {
	r := w.reservation.request
	c := r.client
	at := slices.Index(c.queue, w)
	if c.queue = slices.Delete(c.queue, at, at+1); len(c.queue) == 0 {
		delete(b.queued, c)
	}
	w.done = true
	b.waiting.Add(-1)
	b.change(r, 0, -1)
}

// dispatch grants memory to waiters for as long as the budget allows.
func (b *Budget) dispatch() {
	for w, _ := b.next(); w != nil; w, _ = b.next() {
		b.grant(w)
	}
}

func (b *Budget) grant(w *waiter) {
	w.reservation.add(w.bytes)
	b.dequeue(w)
	if w.granted != nil {
		w.granted()
	}
}

// next chooses the waiter that may go on, if any. exhausted reports that a client within its share has to wait.
func (b *Budget) next() (_ *waiter, exhausted bool) {
	var first, largest *waiter
	for c := range b.queued {
		w := c.queue[0]
		if c.running > 0 && w.clientAfter() > b.share() {
			continue
		}
		if first == nil || w.precedes(first) {
			first = w
		}
		if largest == nil || w.reservedBytes() > largest.reservedBytes() || w.reservedBytes() == largest.reservedBytes() && w.precedes(largest) {
			largest = w
		}
	}
	if first == nil {
		return nil, false
	}
	others := b.used - min(first.reservation.request.client.used, b.share()) + min(b.copies.Load(), b.limit.Load())
	switch {
	case others+min(first.clientAfter(), b.share()) <= b.limit.Load():
		return first, false
	case b.running == 0 && b.CapacityForCopies() >= 0: // always the largest, so that only one request grows beyond the budget
		return largest, false
	}
	return nil, true
}

func (w *waiter) reservedBytes() int64 { return counted(w.reservation.request.bytes) }

// clientAfter returns the bytes that the waiter's client will have reserved once the waiter is granted.
func (w *waiter) clientAfter() int64 {
	r := w.reservation.request
	return r.client.used - w.reservedBytes() + r.bytes + w.bytes
}

func (w *waiter) precedes(other *waiter) bool {
	own, others := w.reservation.request.client.used, other.reservation.request.client.used
	return own < others || own == others && w.since.Before(other.since)
}

// interruptStalled interrupts the overdue transfers and the long waits whose memory a waiter could get.
func (b *Budget) interruptStalled() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.Scarce() {
		b.stalls = nil
		return
	}
	b.stalls.Reset(stallPeriod)
	_, exhausted := b.next()
	for _, c := range b.clients {
		if !exhausted && len(c.queue) == 0 {
			continue
		}
		for r := range c.requests {
			if endWait := r.endWait.Swap(nil); endWait != nil {
				(*endWait)()
			}
			if due := r.due.Load(); due != 0 && due < now() && r.bytes > Free && r.due.CompareAndSwap(due, 0) {
				b.stats.Interrupted++
				r.peer.Interrupt()
			}
		}
	}
}

var started = time.Now()

// now is a monotonic time in nanoseconds.
func now() int64 { return int64(time.Since(started)) }
