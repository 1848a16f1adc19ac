package shard

import "sync/atomic"

// backpressure tracks the bytes that wait for the log writer. No batch is refused: submitters stop reading requests when too much waits.
type backpressure struct {
	bytes    int
	relieved []func()     // called when the overload ends
	level    atomic.Int32 // see Overloaded
}

// batchWeight is about what a batch takes besides its records and commands.
const batchWeight = 1 << 10

func (b *Batch) weight() int { return len(b.Records) + len(b.Commands) + batchWeight }

// add counts n more waiting bytes. REQUIRES: Shard.mu held, as for everything here except Overloaded.
func (c *backpressure) add(n, ring int) {
	c.bytes += n
	if c.bytes > ring {
		c.level.Store(int32(min(c.bytes/ring, 2)))
	}
}

// take subtracts batches that no longer wait, and returns the callbacks to call if the overload has ended.
func (c *backpressure) take(batches []*Batch, ring int) (relieved []func()) {
	for _, b := range batches {
		c.bytes -= b.weight()
	}
	if c.bytes > ring/2 || c.level.Load() == 0 {
		return nil
	}
	c.level.Store(0)
	relieved, c.relieved = c.relieved, nil
	return relieved
}

// Overloaded reports whether so many bytes wait for the log writer that submitters should pause. The limit is the ring's size for batches with
// messages, and twice that for others. Any goroutine may call it.
func (s *Shard) Overloaded(messages bool) bool {
	level := s.backpressure.level.Load()
	return level > 1 || level > 0 && messages
}

// AfterOverload calls f when the write queue is no longer overloaded, or at once if it is not. f must not block or submit a batch.
func (s *Shard) AfterOverload(f func()) {
	s.mu.Lock()
	wait := s.backpressure.level.Load() > 0
	if wait {
		s.backpressure.relieved = append(s.backpressure.relieved, f)
	}
	s.mu.Unlock()
	if !wait {
		f()
	}
}
