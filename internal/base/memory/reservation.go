package memory

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"
)

// While other requests wait for memory, a transfer may take stallTime, plus one second for each minRate bytes.
const (
	stallTime = 5 * time.Second
	minRate   = 1 << 20
)

// ErrExhausted is wrapped by the error of a request that is refused for lack of memory.
var ErrExhausted = errors.New("too many large requests are under way")

// Peer is the connection of a request.
type Peer interface {
	// Interrupt makes the request's reads and writes fail. It must neither block nor use the budget. It is not called after [Reservation.Release].
	Interrupt()
}

// Reservation is the memory reserved by a request, or by one part of a request. It is also a context, from which [From] retrieves it. Any
// goroutine may use it. A nil pointer grants everything.
type Reservation struct {
	context.Context
	request *request
	bytes   int64 // guarded by Budget.mu
	whole   request
}

// request is the state that a reservation shares with its parts.
type request struct {
	budget *Budget
	addr   netip.Addr
	peer   Peer
	used   atomic.Bool  // it has asked for memory
	over   atomic.Bool  // it was released
	due    atomic.Int64 // of the transfer that is under way, or 0

	endWait atomic.Pointer[context.CancelFunc] // see UntilNeeded

	client  *client // nil unless it is counted or waits
	bytes   int64
	waiters int
	ended   bool
}

// running returns 1 if the request is counted and is not waiting, and otherwise 0.
func (r *request) running() int {
	if r.bytes > Free && r.waiters == 0 {
		return 1
	}
	return 0
}

// Begin returns an empty reservation for a client's request. peer may be nil.
func (b *Budget) Begin(ctx context.Context, client netip.Addr, peer Peer) *Reservation {
	h := new(Reservation)
	b.BeginIn(ctx, h, client, peer)
	return h
}

// BeginIn is Begin without an allocation: it initializes h, an unused reservation that is a field of another struct.
func (b *Budget) BeginIn(ctx context.Context, h *Reservation, client netip.Addr, peer Peer) {
	h.Context, h.request = ctx, &h.whole
	h.whole.budget, h.whole.addr, h.whole.peer = b, client.Unmap(), peer
}

type reservationKey struct{}

// Value implements [context.Context].
func (h *Reservation) Value(key any) any {
	if key == (reservationKey{}) {
		return h
	}
	return h.Context.Value(key)
}

// From returns the reservation of a context, or nil.
func From(ctx context.Context) *Reservation {
	h, _ := ctx.Value(reservationKey{}).(*Reservation)
	return h
}

// Part returns a context for one step of a long request, and the function that releases what the step has taken.
func Part(ctx context.Context) (_ context.Context, release func()) {
	h := From(ctx)
	if h == nil {
		return ctx, func() {}
	}
	part := &Reservation{Context: ctx, request: h.request}
	return part, part.Release
}

// lock locks the budget for a request that is about to use it.
func (h *Reservation) lock() *Budget {
	r := h.request
	r.used.Store(true)
	r.budget.mu.Lock()
	r.ended = r.over.Load()
	return r.budget
}

// add counts bytes, unless the request has ended: a goroutine may outlive its request.
func (h *Reservation) add(bytes int64) {
	if r := h.request; !r.ended {
		h.bytes += bytes
		r.budget.change(r, bytes, 0)
	}
}

// Add counts bytes that are allocated already. It does not wait.
func (h *Reservation) Add(bytes int64) {
	if h != nil {
		defer h.lock().mu.Unlock()
		h.add(bytes)
	}
}

// TryTake reserves bytes if that needs no wait, and reports whether it did.
func (h *Reservation) TryTake(bytes int64) bool {
	if h == nil {
		return true
	}
	b := h.lock()
	defer b.mu.Unlock()
	w := b.ask(h, bytes)
	if w != nil {
		b.dequeue(w)
		b.dispatch()
	}
	return w == nil
}

// Ask is the non-blocking form of Take, for event loops. It returns true if it has reserved the bytes at once. Otherwise it calls granted
// later, when the bytes are reserved or the reservation is released. granted must neither block nor use the budget.
func (h *Reservation) Ask(bytes int64, granted func()) bool {
	b := h.lock()
	defer b.mu.Unlock()
	w := b.ask(h, bytes)
	if w != nil {
		b.wait(w, granted)
	}
	return w == nil
}

// Take reserves bytes, and waits for them up to [MaxWait]. The error is [ErrExhausted] or that of ctx.
func (h *Reservation) Take(ctx context.Context, bytes int64) error {
	return h.take(ctx, bytes, true)
}

// TakeAnyway waits for bytes until ctx ends, and then takes them all the same. It is for a request that cannot be refused any more.
func (h *Reservation) TakeAnyway(ctx context.Context, bytes int64) {
	if h.take(ctx, bytes, false) != nil {
		h.Add(bytes)
	}
}

func (h *Reservation) take(ctx context.Context, bytes int64, refusable bool) error {
	if h == nil {
		return nil
	}
	b := h.lock()
	defer b.mu.Unlock()
	w := b.ask(h, bytes)
	if w == nil {
		return nil
	}
	if !refusable || !b.queueFull(w) {
		var timeout <-chan time.Time
		if refusable {
			timeout = time.After(MaxWait)
		}
		granted := make(chan struct{})
		b.wait(w, func() { close(granted) })
		b.mu.Unlock()
		select {
		case <-granted:
		case <-timeout:
		case <-ctx.Done():
		}
		b.mu.Lock()
		if w.done {
			return nil
		}
	}
	b.dequeue(w)
	b.dispatch()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	b.stats.Refused++
	return fmt.Errorf("%w: the limit is %d bytes of memory, and half of that for one client (request-memory-bytes)", ErrExhausted, b.limit.Load())
}

// Give returns some of the reserved bytes to the budget.
func (h *Reservation) Give(bytes int64) {
	if h != nil && bytes > 0 {
		b := h.lock()
		defer b.mu.Unlock()
		h.add(-min(bytes, h.bytes))
		b.dispatch()
	}
}

// Bytes returns the bytes reserved by the whole request, including its parts.
func (h *Reservation) Bytes() int64 {
	if h == nil || !h.request.used.Load() {
		return 0
	}
	defer h.lock().mu.Unlock()
	return h.request.bytes
}

// Release returns all bytes. The release of a request also releases its parts, and ends its waits. It takes no lock if nothing was taken.
func (h *Reservation) Release() {
	if h == nil {
		return
	}
	r := h.request
	if r == &h.whole {
		r.over.Store(true)
	}
	if !r.used.Load() {
		return
	}
	b := h.lock()
	defer b.mu.Unlock()
	if r.ended {
		b.end(r)
	} else {
		h.add(-h.bytes)
	}
	b.dispatch()
}

// end forgets a request. Its waiters go on without memory, so that none waits for ever.
func (b *Budget) end(r *request) {
	for r.waiters > 0 {
		queue := r.client.queue
		b.grant(queue[slices.IndexFunc(queue, func(w *waiter) bool { return w.reservation.request == r })])
	}
	b.change(r, -r.bytes, 0)
}

// Transfer records that the request now waits for its client to send or read the given number of bytes. A transfer that stalls is
// interrupted if other requests need the memory.
func (h *Reservation) Transfer(bytes int) {
	if h != nil && h.request.peer != nil && h.request.used.Load() {
		h.request.due.Store(now() + int64(stallTime) + int64(bytes)*int64(time.Second)/minRate)
	}
}

// Transferred records that the transfer begun by Transfer is complete.
func (h *Reservation) Transferred() {
	if h != nil {
		h.request.due.Store(0)
	}
}

// UntilNeeded returns a context for a long wait, such as that for new messages. It ends early if other requests wait for this request's memory.
// A request has one such wait at a time.
func (h *Reservation) UntilNeeded(ctx context.Context) (context.Context, context.CancelFunc) {
	if h.Bytes() <= Free {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	h.request.endWait.Store(&cancel)
	return ctx, cancel
}
