package broker

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Loop is how an event loop uses the broker. In each of its passes it calls
//
//	Begin, then Send, Pull, Ack … for all requests that have come, Submit, Flush
//
// Requests never block and keep nothing that they are given. What they change goes into one batch, and the answers come through [Conn]: in the same
// pass as a rule, else in a later one, or from a goroutine that has read the disk. Between Begin and Submit the views are held, so the blocking
// methods of Broker must not be called. A Loop belongs to one goroutine at a time.
type Loop struct {
	b      *Broker
	ctx    context.Context
	driver Driver
	pass   pass
	begun  bool
	term   uint64 // of a replica, in which those who wait have come

	cur    *flight        // of this pass
	ready  []*shard.Batch // to be submitted
	flying int            // batches that have not landed, but for those that may come late
	spare  spares
	after  []func() // to be done when the views are given back
	polls  *longpoll.List
	parked map[Conn]*parked
	held   map[Conn]map[string]*heldQueue // by topic

	sent    sending.Sent // the answer at hand
	pulled  int64        // pulls that this pass has answered at once
	pulling time.Time    // when the first pull of this pass came; zero before

	mu       sync.Mutex   // guards the following
	landed   []*flight    // whose batches are done
	due      []*heldQueue // whose timers have fired
	woken    bool         // a request that waits is to be looked at
	flushing bool         // the loop will see both by itself

	took []*flight // were landed
}

// Driver is who runs the passes of a Loop. Its functions are called from any goroutine, and must not block.
type Driver struct {
	// Wake has a pass run soon.
	Wake func()
	// Stuck has another goroutine go on with Flush if Submit has not returned, because the disk hangs. Nil: Submit leaves the disk to another goroutine.
	Stuck func()
}

// NewLoop makes a Loop. What it does on other goroutines ends with ctx.
func (b *Broker) NewLoop(ctx context.Context, d Driver) *Loop {
	l := &Loop{b: b, ctx: ctx, driver: d, pass: b.newPass(), parked: map[Conn]*parked{}, held: map[Conn]map[string]*heldQueue{}}
	l.polls, l.cur = b.polls.NewList(l.wake), l.newFlight()
	return l
}

// wake is called, from anywhere, when a request that waits is to be looked at.
func (l *Loop) wake() {
	l.mu.Lock()
	wake := !l.flushing && !l.woken
	l.woken = true
	l.mu.Unlock()
	if wake {
		l.driver.Wake()
	}
}

// Begin begins a pass.
func (l *Loop) Begin() {
	l.pass.begin(&l.cur.batch)
	l.begun = true
	if l.b.replica != nil {
		l.enter(l.Term())
	}
}

// end gives the views back.
func (l *Loop) end() {
	l.begun = false
	if batch := l.pass.finish(); !batch.Empty() {
		l.ready = append(l.ready, batch)
		l.cur = l.newFlight()
		if !batch.Late {
			l.flying++
		}
	}
}

// Submit stores what the pass has changed. It alone may wait for the disk: see Driver.Stuck.
func (l *Loop) Submit() {
	l.mu.Lock()
	l.flushing = true
	l.mu.Unlock()
	if l.begun {
		l.end()
	}
	n := len(l.ready)
	if n == 0 {
		return
	}
	sh, last := l.b.store.Shard, l.ready[n-1]
	for _, batch := range l.ready[:n-1] {
		sh.Put(batch)
	}
	clear(l.ready)
	l.ready = l.ready[:0]
	if l.driver.Stuck == nil {
		sh.Leave(last)
		return
	}
	sh.Submit(last) // from here on the loop may be somebody else's
}

// Flush answers those whose batches are done and those whose wait is over. If they have changed something (again), Submit and Flush are to be
// called once more before the answers leave.
func (l *Loop) Flush() (again bool) {
	l.timePulls()
	if l.b.replica != nil {
		l.enter(l.b.store.Term())
	}
	for i, f := range l.after {
		f()
		l.after[i] = nil
	}
	l.after = l.after[:0]
	for {
		l.mu.Lock()
		l.took, l.landed = l.landed, l.took[:0]
		woken := l.woken
		l.woken = false
		if len(l.took) == 0 && !woken {
			l.flushing = false
			l.mu.Unlock()
			return len(l.ready) > 0
		}
		l.mu.Unlock()
		for i, f := range l.took {
			if !f.batch.Late {
				l.flying--
			}
			f.answer()
			l.spare.put(f)
			l.took[i] = nil
		}
		if woken {
			l.Begin()
			l.polls.Serve()
			l.releaseDue()
			l.end()
		}
	}
}

// Crowded says whether the disk is so far behind that requests should wait with those who send them: requests with messages, or also those that
// store something small.
func (l *Loop) Crowded(messages bool) bool { return l.b.store.Shard.Crowded(messages) }

// Relieved calls f once, from any goroutine, when they may go on. f must not block.
func (l *Loop) Relieved(f func()) { l.b.store.Shard.Relieved(f) }
