package metaqtest

import (
	"sync"
	"time"
)

// testClock is the server's clock in a test. It shows the real time, or the time at which it was stopped, plus the durations passed to
// Advance.
type testClock struct {
	mu        sync.Mutex
	ahead     time.Duration // sum of the durations by which the test has advanced the clock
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
