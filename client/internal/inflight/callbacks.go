package inflight

import (
	"sync/atomic"
	"time"
)

// Callbacks is the set of callbacks of one send, one for each message.
type Callbacks interface {
	// RunNextCallback calls the next callback, and reports whether there was one. With several messages, several goroutines may call it at
	// once.
	RunNextCallback() bool
	// Release is called when all callbacks have returned. It must not use the gate.
	Release()
}

// callbackQueue contains the sends whose callbacks are due. A callback may send, so it runs neither on the goroutine that reads responses
// nor while its message uses gate capacity. One runner calls them one at a time. While no runner makes progress, more are started
// periodically, because a callback may wait for a later one. The gate's mu guards the fields.
type callbackQueue struct {
	first, last *Send
	waiting     int64 // messages
	runners     int
	progress    atomic.Bool // a callback has begun since the watchdog looked
	watching    bool        // the watchdog's timer runs
	watchdog    *time.Timer
}

const (
	freeCallbacks = 1024                  // may wait; more count as messages under way, so that slow callbacks slow the senders down
	callbackStall = 20 * time.Millisecond // how often the watchdog looks
)

// CallBack frees the capacity of sends and schedules their callbacks.
func (g *Gate) CallBack(sends ...*Send) {
	g.mu.Lock()
	defer g.mu.Unlock()
	q := &g.callbacks
	if q.runners == 0 {
		g.startRunner()
	}
	for _, s := range sends {
		if q.first == nil {
			q.first = s
		} else {
			q.last.next = s
		}
		q.last = s
		q.waiting += s.Messages
		g.free(s.Bytes, s.Messages)
	}
	if !q.watching {
		q.progress.Store(false)
		q.watching, q.watchdog = true, time.AfterFunc(callbackStall, g.watchCallbacks)
	}
}

// startRunner has callbacks called until none waits. mu is held.
func (g *Gate) startRunner() {
	g.callbacks.runners++
	go func() {
		for s := g.nextSend(nil, 0); s != nil; {
			s = g.nextSend(s, g.callbacks.call(s))
		}
	}()
}

// call calls the callbacks of a send that no other runner has taken, and counts them.
func (q *callbackQueue) call(s *Send) (called int64) {
	for ; called < s.Messages; called++ {
		if !q.progress.Load() {
			q.progress.Store(true)
		}
		if !s.Callbacks.RunNextCallback() {
			break
		}
	}
	return called
}

// nextSend ends a runner's work on a send, which may be nil, and returns the oldest one. The runner that gets nil has ended.
// A send with several messages stays in the queue until its last callback has begun, so that another runner can go on with it.
func (g *Gate) nextSend(last *Send, called int64) *Send {
	g.mu.Lock()
	defer g.mu.Unlock()
	q := &g.callbacks
	if last != nil {
		g.settle(last.Cohort, called)
		if q.first == last {
			q.pop()
		}
		if last.runners--; last.runners == 0 {
			last.Callbacks.Release()
		}
	}
	s := q.first
	if s == nil {
		q.last = nil
		q.runners--
	} else {
		s.runners++
		if s.Messages == 1 {
			q.pop()
		}
	}
	g.free(0, 0)
	return s
}

func (q *callbackQueue) pop() {
	s := q.first
	q.first, s.next = s.next, nil
	q.waiting -= s.Messages
}

func (g *Gate) watchCallbacks() {
	g.mu.Lock()
	defer g.mu.Unlock()
	q := &g.callbacks
	if q.watching = q.waiting > 0; !q.watching {
		return
	}
	if !q.progress.Swap(false) {
		g.startRunner()
	}
	q.watchdog.Reset(callbackStall)
}
