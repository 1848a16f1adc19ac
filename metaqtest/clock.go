package metaqtest

import (
	"sync"
	"time"
)

// clock is real time plus the total of all advances, unless it is stopped.
type clock struct {
	mu    sync.Mutex
	ahead time.Duration
	stood time.Time // the time at which it was stopped; zero when it runs
}

func (c *clock) stop() { c.stood = time.Now() }

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stood.IsZero() {
		return c.stood.Add(c.ahead)
	}
	return time.Now().Add(c.ahead)
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}
