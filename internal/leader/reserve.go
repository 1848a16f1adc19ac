package leader

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
)

const (
	// resultCopies is the number of copies of a result in the caller's memory: the frame, and the decoded value.
	resultCopies = 2
	// reserveTime is how long a result waits for the caller's memory before it is sent anyway. Otherwise two nodes could deadlock on each
	// other's reservations.
	reserveTime = 5 * time.Second
)

// reservedResult is a result together with the memory reservation of its operation.
type reservedResult struct {
	out    any
	memory *memory.Reservation
}

// serveWithReservation runs an operation under a reservation of this node's memory, charged to the caller's client.
func (c *conn) serveWithReservation(ctx context.Context, h *header, decode decoder) (any, error) {
	reservation := c.router.Memory().Begin(ctx, h.Identity.Addr.Addr(), nil)
	out, err := c.router.serve(reservation, h, decode)
	return reservedResult{out, reservation}, err
}

// announce waits until the caller has memory for a large result. The reader of a connection cannot wait, for it serves all calls.
func (c *conn) announce(ctx context.Context, id uint64, size int) {
	if need := resultCopies * int64(size); need > memory.Free {
		_ = c.call(ctx, request{Parent: id, Reserve: need}, nil, new(bool)) // a cancelled call may still need its result
	}
}

// reserve reserves memory for the result of a call that this side has made.
func (c *conn) reserve(id uint64, bytes int64) {
	c.mu.Lock()
	p := c.pending[id]
	c.mu.Unlock()
	if p != nil {
		ctx, cancel := context.WithTimeout(p.caller, reserveTime)
		defer cancel()
		memory.From(ctx).TakeAnyway(ctx, min(bytes, resultCopies*maxPayload))
	}
}
