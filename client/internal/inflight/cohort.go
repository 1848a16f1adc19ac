package inflight

import (
	"slices"
	"sync/atomic"
)

// Cohort is the asynchronous messages that have entered a gate between two calls of Seal. The gate's mu guards it.
type Cohort struct {
	left   int64         // messages whose callbacks have not returned
	sealed atomic.Bool   // somebody waits for it
	done   chan struct{} // made when it is sealed, closed when none is left
}

// Sealed reports whether the cohort is closed to new messages because a flush waits for it.
func (c *Cohort) Sealed() bool { return c.sealed.Load() }

// Done is closed when the last callback of a sealed cohort has returned.
func (c *Cohort) Done() <-chan struct{} { return c.done }

// settle records that callbacks of a cohort, which may be nil, have returned. mu is held.
func (g *Gate) settle(c *Cohort, callbacks int64) {
	if c == nil || callbacks == 0 {
		return
	}
	if c.left -= callbacks; c.left == 0 && c != g.cohort {
		close(c.done)
		g.flushing = slices.DeleteFunc(g.flushing, func(other *Cohort) bool { return other == c })
	}
}

// Seal begins a new cohort, and returns those that are not done.
func (g *Gate) Seal() []*Cohort {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.cohort; c.left > 0 {
		c.done = make(chan struct{})
		c.sealed.Store(true)
		g.cohort, g.flushing = new(Cohort), append(g.flushing, c)
	}
	return slices.Clone(g.flushing)
}
