package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// cohort is the parcels that have entered a gate between two calls of Flush, and outlive their calls. The gate's mu guards it.
type cohort struct {
	left   int           // whose callbacks have not returned
	sealed atomic.Bool   // Flush waits for it
	done   chan struct{} // made when it is sealed, closed when none is left
}

// Flush sends what lingers, and waits until the messages given to [Producer.SendAsync] before have their outcome and their callbacks have returned: so
// these must not call it. Brokers that are still connected have read the one-way messages then. Later sends are neither held up nor waited for.
//
// Errors: the context's, and the first failure of a message without a callback since the last Flush.
func (p *Producer) Flush(ctx context.Context) error {
	cohorts := p.gate.seal()
	if p.linger != nil {
		p.linger.flush()
	}
	for _, c := range cohorts {
		select {
		case <-c.done:
		case <-ctx.Done():
			return fmt.Errorf("flush: %w", ctx.Err())
		}
	}
	var errs []error
	for _, b := range p.c.routes.All() {
		if k := b.Conn(); k != nil && p.oneWay.Load() {
			errs = append(errs, p.c.links.Ping(ctx, k))
		}
	}
	if err := p.unheard.Swap(nil); err != nil {
		errs = append(errs, *err)
	}
	return errors.Join(errs...)
}

// enrol has the next Flush wait for a parcel. mu is held.
func (g *gate) enrol(pc *parcel) {
	if pc.detached() {
		pc.cohort = g.cohort
		g.cohort.left++
	}
}

// settle notes that a parcel of a cohort, which may be nil, is done. mu is held.
func (g *gate) settle(c *cohort) {
	if c == nil {
		return
	}
	if c.left--; c.left == 0 && c != g.cohort {
		close(c.done)
		g.flushing = slices.DeleteFunc(g.flushing, func(other *cohort) bool { return other == c })
	}
}

// seal begins a new cohort, and gives those that are not done.
func (g *gate) seal() []*cohort {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.cohort; c.left > 0 {
		c.done = make(chan struct{})
		c.sealed.Store(true)
		g.cohort, g.flushing = new(cohort), append(g.flushing, c)
	}
	return slices.Clone(g.flushing)
}
