package client

import (
	"context"
	"fmt"
	"sync"

	"github.com/metaqio/metaq/client/internal/merge"
)

// gate bounds how much is under way, in bytes and in messages. Who finds no room waits in line.
type gate struct {
	maxBytes, maxMessages int64

	mu              sync.Mutex
	bytes, messages int64
	line            []*waiter
	visitors        int // need no room, but are waited for: the application's code, and requests that await their replies
	callbacks       callbacks
	cohort          *cohort   // that parcels join
	flushing        []*cohort // earlier ones that are not done
	closed          bool
	empty           chan struct{} // closed when the gate is, and everybody has left
}

type waiter struct {
	bytes, messages int64
	ready           chan struct{} // closed when there is room, or the gate is closed
	let             bool
}

// fits tells whether there is room. Something larger than all there may be is let in alone.
func (g *gate) fits(bytes, messages int64) bool {
	taken := g.messages + max(g.callbacks.waiting-freeCallbacks, 0)
	return taken == 0 || g.bytes+bytes <= g.maxBytes && taken+messages <= g.maxMessages
}

// enter takes room, and waits for it unless fail is set.
func (g *gate) enter(ctx context.Context, pc *parcel, fail bool) (waited bool, err error) {
	bytes, messages := pc.size(), pc.count
	g.mu.Lock()
	pc.crowded = g.messages >= merge.From && pc.detached()
	switch {
	case g.closed:
		g.mu.Unlock()
		return false, fmt.Errorf("producer: %w", ErrClosed)
	case len(g.line) == 0 && g.fits(bytes, messages):
		g.bytes += bytes
		g.messages += messages
		g.enrol(pc)
		g.mu.Unlock()
		return false, nil
	case fail:
		defer g.mu.Unlock()
		return false, fmt.Errorf("%w: %d messages with %d bytes (option MaxInFlight)", ErrFull, g.messages, g.bytes)
	}
	w := &waiter{bytes: bytes, messages: messages, ready: make(chan struct{})}
	g.line = append(g.line, w)
	g.mu.Unlock()
	select {
	case <-w.ready:
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case w.let:
		g.enrol(pc)
		return true, nil
	case g.closed:
		return true, fmt.Errorf("producer: %w", ErrClosed)
	}
	w.ready = nil // nobody waits here any more
	g.advance()
	return true, fmt.Errorf("wait for room among messages under way: %w", ctx.Err())
}

// leave gives room back.
func (g *gate) leave(bytes, messages int64) {
	g.mu.Lock()
	g.free(bytes, messages)
	g.mu.Unlock()
}

// stay gives room back, and makes the caller a visitor until depart: what it waits for may need that room.
func (g *gate) stay(bytes, messages int64) {
	g.mu.Lock()
	g.visitors++
	g.free(bytes, messages)
	g.mu.Unlock()
}

// visit makes the caller a visitor until depart, unless the gate is closed.
func (g *gate) visit() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.visitors++
	}
	return !g.closed
}

func (g *gate) depart() {
	g.mu.Lock()
	g.visitors--
	g.free(0, 0)
	g.mu.Unlock()
}

// free takes room back, and tells those who wait for it, or for the end. mu is held.
func (g *gate) free(bytes, messages int64) {
	g.bytes -= bytes
	g.messages -= messages
	g.advance()
	if g.closed && g.messages == 0 && g.visitors == 0 && g.callbacks.runners == 0 {
		if g.callbacks.watching {
			g.callbacks.watchdog.Stop()
		}
		close(g.empty)
	}
}

func (g *gate) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

// advance lets in who fits, in order. mu is held.
func (g *gate) advance() {
	for len(g.line) > 0 {
		w := g.line[0]
		if w.ready != nil {
			if !g.fits(w.bytes, w.messages) {
				return
			}
			g.bytes += w.bytes
			g.messages += w.messages
			w.let = true
			close(w.ready)
		}
		g.line[0] = nil
		g.line = g.line[1:]
	}
}

// close turns away who waits and who comes, and returns when everybody has left.
func (g *gate) close() {
	g.mu.Lock()
	if !g.closed {
		g.closed, g.empty = true, make(chan struct{})
		for _, w := range g.line {
			if w.ready != nil {
				close(w.ready)
			}
		}
		g.line = nil
		g.free(0, 0)
	}
	g.mu.Unlock()
	<-g.empty
}
