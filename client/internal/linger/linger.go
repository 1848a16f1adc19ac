package linger

import (
	"sync"
	"time"

	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/message"
)

// Collector collects messages that travel together. It is safe for concurrent use.
type Collector[T any] struct {
	wait     time.Duration
	maxBytes int
	send     func([]T)

	mu     sync.Mutex
	bags   map[Key]*bag[T]
	closed bool // nothing waits any more

	leaving sync.Mutex // held while a bag for a certain queue is sent, so that the next one does not overtake it
}

// Key says which messages may share a batch: those with the same topic and, if it is fixed, the same queue.
type Key struct {
	Topic string
	Queue int // index+1, or 0
}

type bag[T any] struct {
	parts []T
	bytes int
	timer *time.Timer
}

// New makes a collector that calls send with each batch that has maxBytes, or whose first message has waited long enough.
func New[T any](wait time.Duration, maxBytes int, send func([]T)) *Collector[T] {
	return &Collector[T]{wait: wait, maxBytes: maxBytes, send: send, bags: map[Key]*bag[T]{}}
}

// Add puts a message into a bag, which leaves when it is full or its time has come. It leaves at once if a flush waits for the message's cohort.
func (c *Collector[T]) Add(key Key, part T, bytes int, cohort *inflight.Cohort) {
	c.mu.Lock()
	b := c.bags[key]
	if b == nil {
		b = &bag[T]{}
		c.bags[key] = b
		b.timer = time.AfterFunc(c.wait, func() { c.due(key, b) })
	}
	b.parts = append(b.parts, part)
	b.bytes += bytes
	if c.closed || cohort.Sealed() || b.bytes >= c.maxBytes || len(b.parts) == message.MaxBatch {
		b.timer.Stop()
		c.leave(key, b)
	} else {
		c.mu.Unlock()
	}
}

// leave sends a bag. It is called with mu held, and returns without.
func (c *Collector[T]) leave(key Key, b *bag[T]) {
	delete(c.bags, key)
	if key.Queue != 0 {
		c.leaving.Lock()
		defer c.leaving.Unlock()
	}
	c.mu.Unlock()
	c.send(b.parts)
}

// due sends a bag whose time has come, unless it has left already.
func (c *Collector[T]) due(key Key, b *bag[T]) {
	c.mu.Lock()
	if c.bags[key] == b {
		c.leave(key, b)
	} else {
		c.mu.Unlock()
	}
}

// Flush has all bags leave now.
func (c *Collector[T]) Flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.bags {
		b.timer.Reset(0)
	}
}

// Close sends all bags, and what is added later at once.
func (c *Collector[T]) Close() {
	c.mu.Lock()
	bags := c.bags
	c.bags, c.closed = map[Key]*bag[T]{}, true
	c.leaving.Lock()
	defer c.leaving.Unlock()
	c.mu.Unlock()
	for _, b := range bags {
		b.timer.Stop()
		c.send(b.parts)
	}
}
