package broker

import (
	"context"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/longpoll"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Loop is the non-blocking API of the broker, for an event loop. In each iteration, called a pass, the event loop calls
//
//	Begin, then Send, Pull, Ack … for all requests that have come, Submit, Flush
//
// Requests never block and keep none of their arguments. Their changes go into one batch, and the answers come through [Conn]: usually in
// the same pass, otherwise in a later one, or from a goroutine that has read the disk. Between Begin and Submit the Loop holds the state
// lock, so the blocking methods of Broker must not be called. A Loop belongs to one goroutine at a time.
type Loop struct {
	b      *Broker
	ctx    context.Context
	driver Driver
	pass   pass
	begun  bool
	term   uint64 // the Raft term in which the waiting requests arrived

	cur      *pendingBatch  // of this pass
	ready    []*shard.Batch // to be submitted
	inFlight int            // submitted batches that have not completed, except those marked Late
	spare    spares
	after    []func() // run after the state lock is released
	polls    *longpoll.List
	parked   map[Conn]*parked
	delayed  map[Conn]map[string]*delayedQueue // by topic

	sent    sending.Sent // the current answer to a send
	pulled  int64        // pulls that this pass has answered at once
	pulling time.Time    // when the first pull of this pass came; zero before

	mu        sync.Mutex      // guards the following
	completed []*pendingBatch // whose batches are done
	due       []*delayedQueue // whose timers have fired
	woken     bool            // a waiting request has to be retried
	flushing  bool            // the loop will notice completed and woken without a wake-up

	answering []*pendingBatch // the completed batches that Flush is answering
}

// Driver connects a Loop to the event loop that runs its passes. Its functions are called from any goroutine, and must not block.
type Driver struct {
	// Wake schedules a pass.
	Wake func()
	// Stuck makes another goroutine continue with Flush if Submit has not returned because the disk hangs. If Stuck is nil, Submit leaves
	// the write to another goroutine.
	Stuck func()
}

// NewLoop returns a Loop. Its background work ends with ctx.
func (b *Broker) NewLoop(ctx context.Context, d Driver) *Loop {
	l := &Loop{b: b, ctx: ctx, driver: d, pass: b.newPass(), parked: map[Conn]*parked{}, delayed: map[Conn]map[string]*delayedQueue{}}
	l.polls, l.cur = b.polls.NewList(l.wake), l.newPendingBatch()
	return l
}

// wake schedules a pass to retry a waiting request. Any goroutine may call it.
func (l *Loop) wake() {
	l.mu.Lock()
	wake := !l.flushing && !l.woken
	l.woken = true
	l.mu.Unlock()
	if wake {
		l.driver.Wake()
	}
}

// Begin starts a pass, and takes the state lock.
func (l *Loop) Begin() {
	l.pass.begin(&l.cur.batch)
	l.begun = true
	if l.b.replica != nil {
		l.enterTerm(l.Term())
	}
}

// end ends the pass and releases the state lock.
func (l *Loop) end() {
	l.begun = false
	if batch := l.pass.finish(); !batch.Empty() {
		l.ready = append(l.ready, batch)
		l.cur = l.newPendingBatch()
		if !batch.Late {
			l.inFlight++
		}
	}
}

// Submit ends the pass and stores its changes. It is the only method that may wait for the disk: see Driver.Stuck.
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
		sh.SubmitAsync(last)
		return
	}
	sh.Submit(last) // from here on another goroutine may own the loop
}

// Flush answers the requests whose batches are stored or whose wait is over. It returns true if those requests made new changes; the caller
// then has to call Submit and Flush once more before it writes the answers.
func (l *Loop) Flush() (again bool) {
	l.timePulls()
	if l.b.replica != nil {
		l.enterTerm(l.b.store.Term())
	}
	for i, f := range l.after {
		f()
		l.after[i] = nil
	}
	l.after = l.after[:0]
	for {
		l.mu.Lock()
		l.answering, l.completed = l.completed, l.answering[:0]
		woken := l.woken
		l.woken = false
		if len(l.answering) == 0 && !woken {
			l.flushing = false
			l.mu.Unlock()
			return len(l.ready) > 0
		}
		l.mu.Unlock()
		for i, f := range l.answering {
			if !f.batch.Late {
				l.inFlight--
			}
			f.answer()
			l.spare.put(f)
			l.answering[i] = nil
		}
		if woken {
			l.Begin()
			l.polls.Serve()
			l.releaseDue()
			l.end()
		}
	}
}

// Crowded reports whether the disk is so far behind that requests should be left unread. The argument selects the threshold for requests
// with messages, or the one for requests that store little.
func (l *Loop) Crowded(messages bool) bool { return l.b.store.Shard.Overloaded(messages) }

// Relieved calls f once, from any goroutine, when the disk has caught up. f must not block.
func (l *Loop) Relieved(f func()) { l.b.store.Shard.AfterOverload(f) }
