package inflight

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// ErrFull means that a gate is at capacity and is configured not to wait.
var ErrFull = errors.New("too many messages under way")

// Gate limits the bytes and messages in flight. Sends that exceed the limit wait in FIFO order.
type Gate struct {
	maxBytes, maxMessages int64
	fail                  bool // instead of waiting
	errClosed             error

	mu              sync.Mutex
	bytes, messages int64
	line            []*waiter
	visitors        int // use no capacity, but Close waits for them: application code, and requests that await replies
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

// New creates a gate. If fail is true, a full gate returns ErrFull instead of waiting. A closed gate returns errClosed.
func New(maxBytes, maxMessages int64, fail bool, errClosed error) *Gate {
	return &Gate{maxBytes: maxBytes, maxMessages: maxMessages, fail: fail, errClosed: errClosed, cohort: new(Cohort)}
}

type waiter struct {
	bytes, messages int64
	ready           chan struct{} // closed when the send is admitted or the gate is closed
	let             bool
}

// fits reports whether there is enough capacity. A send that exceeds the whole limit is admitted alone.
func (g *Gate) fits(bytes, messages int64) bool {
	taken := g.messages + max(g.callbacks.waiting-freeCallbacks, 0)
	return taken == 0 || g.bytes+bytes <= g.maxBytes && taken+messages <= g.maxMessages
}

// Enter reserves capacity for s, and returns how many messages were in flight before.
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

// EnterIf reserves capacity for one asynchronous message, if some is free and accept agrees. accept must not use the gate. The message
// later leaves the gate as part of a Send of that cohort.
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

// Leave frees the capacity of s.
func (g *Gate) Leave(s *Send) {
	g.mu.Lock()
	g.free(s.Bytes, s.Messages)
	g.mu.Unlock()
}

// Stay frees the capacity of s, but makes Close wait until Depart. The caller may be waiting for a send that needs that capacity.
func (g *Gate) Stay(s *Send) {
	g.mu.Lock()
	g.visitors++
	g.free(s.Bytes, s.Messages)
	g.mu.Unlock()
}

// Visit makes Close wait until the caller calls Depart. It returns false if the gate is closed.
func (g *Gate) Visit() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.visitors++
	}
	return !g.closed
}

// Depart ends the wait that Visit or Stay began.
func (g *Gate) Depart() {
	g.mu.Lock()
	g.visitors--
	g.free(0, 0)
	g.mu.Unlock()
}

// free releases capacity, and wakes waiting sends and Close. mu is held.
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

// Messages returns the number of messages in flight.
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

// advance admits the waiting sends that fit, in order. mu is held.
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

// Close rejects waiting and future sends, and returns when all admitted ones have finished.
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
