package leader

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
)

const (
	// resultCopies is how often a result is in the caller's memory: as a frame, and decoded.
	resultCopies = 2
	// reserveTime is how long a result waits for the caller's memory before it is sent anyway. Two nodes may each hold what the other waits for.
	reserveTime = 5 * time.Second
)

// heldResult is a result with the memory that its operation has taken.
type heldResult struct {
	out    any
	memory *memory.Hold
}

// serveHeld runs an operation within this node's memory for the caller's client.
func (c *conn) serveHeld(ctx context.Context, h *header, decode decoder) (any, error) {
	held := c.router.Memory().Begin(ctx, h.Identity.Addr.Addr(), nil)
	out, err := c.router.serve(held, h, decode)
	return heldResult{out, held}, err
}

// announce waits until the caller has memory for a large result. The reader of a connection cannot wait, for it serves all calls.
func (c *conn) announce(ctx context.Context, id uint64, size int) {
	if need := resultCopies * int64(size); need > memory.Free {
		_ = c.call(ctx, request{Parent: id, Reserve: need}, nil, new(bool)) // a cancelled call may still need its result
	}
}

// reserve takes memory for the result of an own call.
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
