package shard

import "sync/atomic"

// crowd is how much waits for the tail. Who brings more is to stop reading when it is too much: nothing is refused.
type crowd struct {
	bytes    int
	relieved []func()     // to be told that there is room again
	level    atomic.Int32 // see Crowded
}

// batchWeight is about what a batch takes besides its records and commands.
const batchWeight = 1 << 10

func (b *Batch) weight() int { return len(b.Records) + len(b.Commands) + batchWeight }

// add counts what waits. REQUIRES: Shard.mu held, as for all but Crowded.
func (c *crowd) add(n, ring int) {
	c.bytes += n
	if c.bytes > ring {
		c.level.Store(int32(min(c.bytes/ring, 2)))
	}
}

// take counts what waits no longer, and returns who is to be told that there is room.
func (c *crowd) take(batches []*Batch, ring int) (relieved []func()) {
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

// Crowded says whether so much waits for the tail that who brings more should wait too: more than a ring for those with messages, twice as much for
// everybody else. Any goroutine.
func (s *Shard) Crowded(messages bool) bool {
	level := s.crowd.level.Load()
	return level > 1 || level > 0 && messages
}

// Relieved calls f when there is room again, immediately if there is. f must not block, nor submit anything.
func (s *Shard) Relieved(f func()) {
	s.mu.Lock()
	wait := s.crowd.level.Load() > 0
	if wait {
		s.crowd.relieved = append(s.crowd.relieved, f)
	}
	s.mu.Unlock()
	if !wait {
		f()
	}
}
