package metaqtest

import (
	"sync"
	"time"
)

// testClock is real time plus the total of all advances, unless it is stopped.
type testClock struct {
	mu        sync.Mutex
	ahead     time.Duration // total of all advances
	stoppedAt time.Time     // the real time at which the clock was stopped; zero while it runs
}

func (c *testClock) stop() { c.stoppedAt = time.Now() }

func (c *testClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stoppedAt.IsZero() {
		return c.stoppedAt.Add(c.ahead)
	}
	return time.Now().Add(c.ahead)
}

func (c *testClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}
