package store

import (
	"context"
	"sync"

	"golang.org/x/time/rate"
)

// Budget limits the reads that are not in memory, so that one consumer far
// behind does not take the disk from everybody else.
type Budget struct {
	mu    sync.Mutex // guards the following
	slots chan struct{}
	bytes *rate.Limiter
}

func (c *Budget) set(reads int, bytesPerSec int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots = make(chan struct{}, max(reads, 1))
	c.bytes = nil
	if bytesPerSec > 0 {
		c.bytes = rate.NewLimiter(rate.Limit(bytesPerSec), int(min(bytesPerSec, 1<<30)))
	}
}

// Enter waits for a slot; the function it returns gives it back.
func (c *Budget) Enter(ctx context.Context) (leave func(), err error) {
	c.mu.Lock()
	slots := c.slots
	c.mu.Unlock()
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Spend waits until n more bytes may be read.
func (c *Budget) Spend(ctx context.Context, n int) error {
	c.mu.Lock()
	l := c.bytes
	c.mu.Unlock()
	if l == nil {
		return nil
	}
	return l.WaitN(ctx, min(n, l.Burst()))
}
