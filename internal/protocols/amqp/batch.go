package amqp

import (
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/memory"
)

// memoryBatch has the memory of consecutive small messages until all are stored. The budget would not count them one by one.
type memoryBatch struct {
	memory   *memory.Reservation // nil while the connection has so little in flight that the budget would not count it
	left     int64
	messages atomic.Int32
}

// join adds a message, unless the batch is full or over.
func (b *memoryBatch) join(bytes int64) bool {
	for b != nil && b.left >= bytes {
		switch n := b.messages.Load(); {
		case n == 0:
			return false
		case b.messages.CompareAndSwap(n, n+1):
			b.left -= bytes
			return true
		}
	}
	return false
}

func (b *memoryBatch) leave() {
	if b != nil && b.messages.Add(-1) == 0 {
		b.memory.Release()
	}
}

// joinBatch waits for the memory of a small message.
func (c *connection) joinBatch(bytes int64) (*memoryBatch, error) {
	if c.batch.join(bytes) {
		return c.batch, nil
	}
	next := &memoryBatch{left: memory.Free}
	if c.batch != nil && c.batch.messages.Load() > 0 {
		next.memory, next.left = c.beginRequest(c.work), 2*memory.Free
		if err := next.memory.Take(c.ContextUntilDisconnect(), next.left); err != nil {
			next.memory.Release()
			return nil, err
		}
	}
	next.left -= bytes
	next.messages.Store(1)
	c.batch = next
	return next, nil
}
