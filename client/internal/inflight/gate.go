package inflight

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrFull says that a gate has no room, and was told not to wait.
var ErrFull = errors.New("too many messages under way")

// Gate bounds how much is under way, in bytes and in messages. A send that finds no room waits in line.
type Gate struct {
	maxBytes, maxMessages int64
	fail                  bool // instead of waiting
	errClosed             error

	mu              sync.Mutex
	bytes, messages int64
	line            []*waiter
	visitors        int // need no room, but are waited for: the application's code, and requests that await their replies
	callbacks       callbackQueue
	cohort          *Cohort   // that asynchronous sends join
	flushing        []*Cohort // earlier ones that are not done
	closed          bool
	empty           chan struct{} // closed when the gate is, and everybody has left
}

// Send is a message or a batch that is under way.
type Send struct {
	Bytes, Messages int64
	Cohort          *Cohort // nil unless it is asynchronous
	Callbacks       Callbacks

	next    *Send // in the queue of callbacks
	runners int   // that call its callbacks
}

// New makes a gate. errClosed is its answer after Close.
func New(maxBytes, maxMessages int64, fail bool, errClosed error) *Gate {
	return &Gate{maxBytes: maxBytes, maxMessages: maxMessages, fail: fail, errClosed: errClosed, cohort: new(Cohort)}
}

type waiter struct {
	bytes, messages int64
	ready           chan struct{} // closed when there is room, or the gate is closed
	let             bool
}

// fits tells whether there is room. Something larger than all there may be is let in alone.
func (g *Gate) fits(bytes, messages int64) bool {
	taken := g.messages + max(g.callbacks.waiting-freeCallbacks, 0)
	return taken == 0 || g.bytes+bytes <= g.maxBytes && taken+messages <= g.maxMessages
}

// Enter takes room, and returns how many messages were under way before.
func (g *Gate) Enter(ctx context.Context, s *Send, asynchronous bool) (before int64, waited bool, err error) {
	bytes, messages := s.Bytes, s.Messages
	g.mu.Lock()
	before = g.messages
	switch {
	case g.closed:
		g.mu.Unlock()
		return before, false, g.errClosed
	case len(g.line) == 0 && g.fits(bytes, messages):
		g.bytes += bytes
		g.messages += messages
		g.enrol(s, asynchronous)
		g.mu.Unlock()
		return before, false, nil
	case g.fail:
		defer g.mu.Unlock()
		return before, false, fmt.Errorf("%w: %d messages with %d bytes (option MaxInFlight)", ErrFull, g.messages, g.bytes)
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
		g.enrol(s, asynchronous)
		return before, true, nil
	case g.closed:
		return before, true, g.errClosed
	}
	w.ready = nil // nobody waits here any more
	g.advance()
	return before, true, fmt.Errorf("wait for room among messages under way: %w", ctx.Err())
}

// enrol has the next cohort that is sealed wait for a send. mu is held.
func (g *Gate) enrol(s *Send, asynchronous bool) {
	if asynchronous {
		s.Cohort = g.cohort
		g.cohort.left += s.Messages
	}
}

// EnterIf takes room for one asynchronous message if there is some and accept agrees. accept must not use the gate. The message leaves as a part
// of a Send of that cohort.
func (g *Gate) EnterIf(bytes int64, accept func(*Cohort) bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed || len(g.line) > 0 || !g.fits(bytes, 1) || !accept(g.cohort) {
		return false
	}
	g.bytes += bytes
	g.messages++
	g.cohort.left++
	return true
}

// Leave gives room back.
func (g *Gate) Leave(s *Send) {
	g.mu.Lock()
	g.free(s.Bytes, s.Messages)
	g.mu.Unlock()
}

// Stay gives room back, and makes the caller a visitor until Depart: what it waits for may need that room.
func (g *Gate) Stay(s *Send) {
	g.mu.Lock()
	g.visitors++
	g.free(s.Bytes, s.Messages)
	g.mu.Unlock()
}

// Visit makes the caller a visitor until Depart, unless the gate is closed.
func (g *Gate) Visit() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.visitors++
	}
	return !g.closed
}

// Depart ends a visit.
func (g *Gate) Depart() {
	g.mu.Lock()
	g.visitors--
	g.free(0, 0)
	g.mu.Unlock()
}

// free takes room back, and tells those who wait for it, or for the end. mu is held.
func (g *Gate) free(bytes, messages int64) {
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

// Messages is how many are under way.
func (g *Gate) Messages() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.messages
}

// IsClosed reports whether Close was called.
func (g *Gate) IsClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

// advance lets in who fits, in order. mu is held.
func (g *Gate) advance() {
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

// Close turns away who waits and who comes, and returns when everybody has left.
func (g *Gate) Close() {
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
