package broker

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// call is a blocking request. The calling goroutine runs its own Loop, and the call acts as that Loop's connection to receive the answer.
type call struct {
	loop   *Loop
	woken  chan struct{}
	resume chan func() // a request has at most one continuation at a time
	done   chan error  // the result is complete
	result result

	memory       *memory.Reservation // the request's memory reservation; may be nil
	paid, wanted int64               // bytes of memory for the answer
	later        func()              // continues the request when the wanted bytes are reserved

	outlasts  bool // see outlastContext
	unparsed  bool // the records of a pull are wanted as bytes
	packed    bool // these bytes may be a packed.Stream
	cancelled bool // the context has ended, but the call continues
}

// result is the answer of any request.
type result struct {
	sent              sending.Sent
	pulled            pulling.Result
	records           []message.Record
	stored            []byte      // replaces records if the call is unparsed
	buffers           buffers.Set // of stored
	classicBytes      int         // of stored, when it is expanded
	received          Received
	outcome           pulling.Committed
	offset            message.QueueOffset
	popped, invisible int64
	key               string
}

var errClosed = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.Stopping, Text: "the broker is shutting down"}

// call serves a request and waits for its answer.
func (b *Broker) call(ctx context.Context, serve func(*Loop, Reply)) (result, error) {
	if err := b.awaitCapacity(ctx, false); err != nil {
		return result{}, err
	}
	return b.drive(ctx, nil, serve)
}

// waitingCall lets a caller's other requests reach a blocking call that may be waiting for messages.
type waitingCall struct {
	visits chan func(waiter) // run in the call's own pass
	over   chan struct{}
}

// poll is like call, for a request that may wait for messages for the given time.
func (b *Broker) poll(ctx context.Context, c *Caller, wait time.Duration, serve func(*Loop, Reply)) (result, error) {
	if wait <= 0 {
		return b.call(ctx, serve)
	}
	if err := b.awaitCapacity(ctx, false); err != nil {
		return result{}, err
	}
	w := waitingCall{make(chan func(waiter)), make(chan struct{})}
	c.Calls.Store(w, nil)
	defer c.Calls.Delete(w)
	defer close(w.over)
	return b.drive(ctx, w.visits, serve)
}

// visitCalls makes each waiting call of a caller run visit before it looks for messages again. The state lock must not be held.
func visitCalls(c *Caller, visit func(waiter)) {
	for key := range c.Calls.Range {
		w := key.(waitingCall)
		select {
		case w.visits <- visit:
		case <-w.over:
		}
	}
}

// drive runs the passes of a call until it is answered.
func (b *Broker) drive(ctx context.Context, visits <-chan func(waiter), serve func(*Loop, Reply)) (result, error) {
	c, ok := b.calls.Get().(*call)
	if !ok {
		c = &call{woken: make(chan struct{}, 1), resume: make(chan func(), 1), done: make(chan error, 1)}
		c.loop = b.NewLoop(ctx, Driver{Wake: c.wake})
	}
	c.loop.ctx, c.outlasts, c.unparsed, c.cancelled, c.memory, c.paid = ctx, false, false, false, memory.From(ctx), 0
	c.pass(func() {
		switch to := (Reply{Conn: c}); {
		case c.loop.refuseIfFollower(to):
		case b.store.StillLeads(ctx) != nil:
			to.refuse(refusal.ErrFollower)
		default:
			serve(c.loop, to)
		}
	})
	for stop := ctx.Done(); ; {
		c.awaitMemory(ctx)
		done := c.done
		if c.loop.inFlight > 0 && b.replica == nil { // the caller's next request has to see what a pull has committed; a leader keeps that in memory
			done = nil
		}
		select {
		case err := <-done:
			a := c.result
			c.result, c.loop.ctx, c.memory = (result{}), nil, nil
			if c.loop.inFlight == 0 {
				b.calls.Put(c)
			}
			if err != nil && ctx.Err() != nil { // a task has ended with it
				err = context.Cause(ctx)
			}
			return a, err
		case <-c.woken:
			c.pass(func() {})
		case f := <-c.resume:
			c.pass(f)
		case visit := <-visits:
			c.pass(func() {
				for _, w := range c.loop.waiters(c) {
					visit(w)
				}
			})
		case <-stop:
			if !c.outlasts || c.cancelled { // the answer may still come, so c is not used again
				c.loop.Forget(c)
				return result{}, context.Cause(ctx)
			}
			stop = c.stopWaiting()
		case <-b.closed:
			c.loop.Forget(c)
			return result{}, errClosed
		}
	}
}

// cancelTime is how long a cancelled receive waits to learn what it has taken.
const cancelTime = 5 * time.Second

// outlastContext makes a receive continue until its answer after its context ends, because only the answer says which messages it has
// leased.
func (c *call) outlastContext() { c.outlasts, c.loop.ctx = true, context.WithoutCancel(c.loop.ctx) }

// stopWaiting ends a receive's wait for messages. The channel is closed when the call is to be given up.
func (c *call) stopWaiting() <-chan struct{} {
	c.cancelled = true
	c.pass(func() {
		for _, w := range c.loop.waiters(c) {
			if w, ok := w.(*waitingPop); ok {
				w.answer(c.loop.pass.pop.Nothing(&w.pop.Request, false))
			}
		}
	})
	late := make(chan struct{})
	time.AfterFunc(cancelTime, func() { close(late) })
	return late
}

// awaitCapacity waits while the disk is far behind; see [Loop.Crowded].
func (b *Broker) awaitCapacity(ctx context.Context, messages bool) error {
	if b.store.Shard.Overloaded(messages) {
		relieved := make(chan struct{})
		b.store.Shard.AfterOverload(func() { close(relieved) })
		select {
		case <-relieved:
		case <-ctx.Done():
		case <-b.closed:
		}
	}
	select {
	case <-b.closed:
		return errClosed
	default:
		return context.Cause(ctx)
	}
}

// pass runs serve in one pass. It releases the state lock even if serve panics.
func (c *call) pass(serve func()) {
	c.loop.Begin()
	defer func() {
		for again := true; again; again = c.loop.Flush() {
			c.loop.Submit()
		}
	}()
	serve()
}

func (c *call) wake() {
	select {
	case c.woken <- struct{}{}:
	default:
	}
}

// Full implements Flow.
func (*call) Full() bool { return false }

// answerCopies is the number of copies of an answer's records in memory: as they are read, and encoded for the client or another node.
const answerCopies = 2

// HasCapacity implements Flow. A call waits for memory only once, even if it finds more messages afterwards.
func (c *call) HasCapacity(bytes int) bool {
	switch need := answerCopies * int64(bytes); {
	case c.paid > 0:
	case c.memory.TryTake(need):
		c.paid = need
	default:
		c.wanted = need
		return false
	}
	return true
}

// awaitMemory waits, outside a pass, for the memory that the answer lacked. It never refuses, because a receive has already leased its
// messages.
func (c *call) awaitMemory(ctx context.Context) {
	for c.later != nil {
		f := c.later
		c.memory.TakeAnyway(ctx, c.wanted)
		c.paid, c.wanted, c.later = c.paid+c.wanted, 0, nil
		c.pass(f)
	}
}

// HalfClosed implements Flow.
func (c *call) HalfClosed() bool { return c.cancelled }

// Later implements Flow.
func (c *call) Later(f func()) { c.later = f }

// Run implements Flow.
func (c *call) Run(f func()) bool {
	c.resume <- f
	return true
}

// Refused implements Conn.
func (c *call) Refused(_ Reply, why *refusal.Error) { c.done <- why }

// Done implements Conn.
func (c *call) Done(Reply) { c.done <- nil }

// Sent implements Conn.
func (c *call) Sent(_ Reply, sent *sending.Sent) { c.answer(result{sent: sent.Clone()}) }

// Recalled implements Conn.
func (c *call) Recalled(_ Reply, key string) { c.answer(result{key: key}) }

// Renewed implements Conn.
func (c *call) Renewed(_ Reply, popped, invisible int64) {
	c.answer(result{popped: popped, invisible: invisible})
}

// Committed implements Conn.
func (c *call) Committed(_ Reply, outcome pulling.Committed) { c.answer(result{outcome: outcome}) }

// Offset implements Conn.
func (c *call) Offset(_ Reply, at message.QueueOffset) { c.answer(result{offset: at}) }

// Pulled implements Conn.
func (c *call) Pulled(_ Reply, got *pulling.Pulled) (err error) {
	size := got.Bytes()
	a := result{pulled: got.Result, classicBytes: size}
	if c.unparsed {
		a.stored, err = got.AppendAs(a.buffers.Take(size)[:0], &store.Answer{Members: c.packed, Overflow: true})
	} else {
		a.records, err = parseRecords(got.AppendRecords(make([]byte, 0, size)))
	}
	if err == nil {
		if unpaid := answerCopies*int64(size) - c.paid; unpaid > 0 { // a read from the disk has not reserved memory
			c.memory.Add(unpaid)
		}
		c.answer(a)
	}
	return err
}

// Received implements Conn.
func (c *call) Received(_ Reply, got *popping.Popped) error {
	a, err := receivedOf(got)
	if err == nil {
		c.answer(result{received: a})
	}
	return err
}

// receivedOf reads the records of a pop. ErrCold: call [popping.Service.Load] first.
func receivedOf(got *popping.Popped) (Received, error) {
	a := Received{Rest: got.Rest, More: got.More, Full: got.Full, Crowded: got.Crowded}
	for i, part := range got.Parts {
		if part.Void {
			a.More = true
			continue
		}
		raw, err := got.AppendRecords(make([]byte, 0, got.RecordBytes(i)), i)
		a.Messages = slices.Grow(a.Messages, len(got.Offsets(i)))
		for k, n := 0, 0; err == nil && len(raw) > 0; k, raw = k+1, raw[n:] {
			a.Messages = append(a.Messages, Delivery{Receipt: got.Receipt(i, got.Offsets(i)[k])})
			d := &a.Messages[len(a.Messages)-1]
			n, err = d.Record.Parse(raw)
			d.Record.Topic, d.Attempts = d.Receipt.Topic, d.Record.ReconsumeTimes+part.Count
		}
		if err != nil {
			return Received{}, err
		}
	}
	return a, nil
}

func (c *call) answer(a result) {
	c.result = a
	c.done <- nil
}

// parseRecords parses the output of AppendRecords.
func parseRecords(raw []byte, err error) (records []message.Record, _ error) {
	for err == nil && len(raw) > 0 {
		var rec message.Record
		var n int
		n, err = rec.Parse(raw)
		records, raw = append(records, rec), raw[n:]
	}
	return records, err
}
