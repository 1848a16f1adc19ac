package leader

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

const (
	bufferBytes = 64 << 10
	queueFrames = 256
	// A connection is closed if a frame is not written in writeTime, or if nothing arrives in silenceTime after a call was cancelled.
	writeTime, silenceTime = 30 * time.Second, 5 * time.Second
)

var (
	errSilent   = errors.New("the node is silent")
	errCallOver = errors.New("the caller has stopped waiting")
)

// conn carries concurrent calls in both directions: operations from the side that has dialled, and their questions from the other.
type conn struct {
	router  *Router
	stream  net.Conn
	ctx     context.Context // ends with the connection
	close   context.CancelCauseFunc
	queue   chan []byte
	reads   atomic.Int64
	running sync.WaitGroup

	mu      sync.Mutex // guards the following
	lastID  uint64
	pending map[uint64]*pending           // own calls
	serving map[uint64]context.CancelFunc // calls of the other side
}

// pending is a call that waits for its answer.
type pending struct {
	answer    chan frame
	caller    context.Context
	callback  *Callback
	ctx       context.Context // of the questions
	questions sync.WaitGroup
}

func (r *Router) newConn(stream net.Conn) *conn {
	c := &conn{router: r, stream: stream, queue: make(chan []byte, queueFrames), pending: map[uint64]*pending{}, serving: map[uint64]context.CancelFunc{}}
	ctx, end := context.WithCancelCause(r.life)
	c.ctx, c.close = ctx, func(cause error) { end(fmt.Errorf("%w%.0w", cause, broker.ErrCallerLost)) } // %.0w adds no text
	return c
}

// run serves the connection until it ends, and waits for the calls of the other side.
func (c *conn) run() {
	context.AfterFunc(c.ctx, func() {
		if errors.Is(context.Cause(c.ctx), errSilent) {
			discardUnsent(c.stream)
		}
		c.stream.Close()
	})
	c.running.Go(func() { c.close(c.write()) })
	c.close(c.read())
	c.running.Wait()
}

// discardUnsent has Close reset a connection. Otherwise TCP delivers abandoned calls when a partition ends, and they undo later changes.
func discardUnsent(stream net.Conn) {
	switch s := stream.(type) {
	case interface{ SetLinger(seconds int) error }:
		_ = s.SetLinger(0) // it fails only for a closed connection
	case interface{ NetConn() net.Conn }:
		discardUnsent(s.NetConn())
	}
}

// Read counts reads, so that a large frame on a slow link is not taken for silence.
func (c *conn) Read(p []byte) (int, error) {
	defer c.reads.Add(1)
	return c.stream.Read(p)
}

// read dispatches frames. It never waits for the writer or an operation.
func (c *conn) read() error {
	for in := bufio.NewReaderSize(c, bufferBytes); ; {
		f, err := readFrame(in)
		if err != nil {
			return err
		}
		c.dispatch(f)
	}
}

func (c *conn) dispatch(f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch f.kind {
	case kindCall:
		ctx, cancel := context.WithCancel(c.ctx)
		c.serving[f.id] = cancel
		c.running.Go(func() {
			defer cancel()
			c.serve(ctx, f)
		})
	case kindResult, kindRefusal:
		if p := c.pending[f.id]; p != nil {
			delete(c.pending, f.id)
			p.answer <- f
		}
	case kindCancel:
		if cancel := c.serving[f.id]; cancel != nil {
			cancel()
		}
		select {
		case c.queue <- emptyFrame(kindAlive, f.id):
		default: // other frames are on their way
		}
	default:
	}
}

// write sends the queued frames, those that are ready together in one system call.
func (c *conn) write() error {
	for out := bufio.NewWriterSize(c.stream, bufferBytes); ; {
		select {
		case <-c.ctx.Done():
			return nil
		case b := <-c.queue:
			c.stream.SetWriteDeadline(time.Now().Add(writeTime))
			if _, err := out.Write(b); err != nil {
				return err
			}
		}
		if len(c.queue) == 0 {
			runtime.Gosched() // runnable callers add their frames
		}
		if len(c.queue) == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}

// send queues a frame. After an error the frame is never written.
func (c *conn) send(ctx context.Context, b []byte) error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	select {
	case c.queue <- b:
		return nil
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// call sends a request, and stores the answer in out.
func (c *conn) call(ctx context.Context, r request, in, out any) error {
	id, p, finish := c.register(ctx, r.Callback)
	defer finish()
	b, err := encodeFrame(kindCall, id, &r, in)
	if err != nil {
		return err
	}
	if err := c.send(ctx, b); err != nil {
		return NotSent(err)
	}
	select {
	case f := <-p.answer:
		return decodeAnswer(f, out)
	case <-ctx.Done():
		if len(p.answer) > 0 {
			return decodeAnswer(<-p.answer, out)
		}
		c.cancel(id)
		if err = context.Cause(ctx); refusal.OutcomeUnknown(err) {
			return err
		}
		if !r.Linger { // an answer from now on may be that of an interrupted operation
			return Unanswered(r.Shard, err)
		}
		select {
		case f := <-p.answer:
			return decodeAnswer(f, out)
		case <-c.ctx.Done():
		case <-time.After(silenceTime):
		}
	case <-c.ctx.Done():
		err = context.Cause(c.ctx)
	}
	select {
	case f := <-p.answer: // it came before the connection ended
		return decodeAnswer(f, out)
	default:
		return Unanswered(r.Shard, err)
	}
}

// register gives a call its ID. finish forgets the call, and waits until its callback has returned.
func (c *conn) register(ctx context.Context, callback *Callback) (id uint64, p *pending, finish func()) {
	p, endQuestions := &pending{answer: make(chan frame, 1), caller: ctx, callback: callback}, func() {}
	if callback != nil {
		p.ctx, endQuestions = context.WithCancel(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	id, c.pending[c.lastID] = c.lastID, p
	return id, p, func() {
		c.mu.Lock()
		delete(c.pending, id)
		c.mu.Unlock()
		endQuestions()
		p.questions.Wait()
	}
}

func decodeAnswer(f frame, out any) error {
	if f.kind == kindResult {
		return decoding.Unmarshal(f.payload, out)
	}
	why := new(refusal.Error)
	if err := decoding.Unmarshal(f.payload, why); err != nil {
		return err
	}
	if int(why.Reason) >= refusal.Reasons { // of a later release
		why.Reason = refusal.Internal
	}
	return why
}

// cancel tells the other side that nobody waits for a call. A connection that stays silent is closed: after a partition TCP may pause for minutes.
func (c *conn) cancel(id uint64) {
	reads := c.reads.Load()
	time.AfterFunc(silenceTime, func() {
		if c.reads.Load() == reads {
			c.close(errSilent)
		}
	})
	go func() { _ = c.send(c.ctx, emptyFrame(kindCancel, id)) }() // it fails only when the connection ends, which cancels the call too
}

// serve runs a call of the other side, and answers it.
func (c *conn) serve(ctx context.Context, f frame) {
	out, err := c.execute(ctx, f)
	reserved, counted := out.(reservedResult)
	if counted {
		defer reserved.memory.Release()
		out = reserved.out
	}
	var b []byte
	if err == nil {
		b, err = encodeFrame(kindResult, f.id, out)
	}
	if counted {
		c.announce(ctx, f.id, len(b))
	}
	c.mu.Lock()
	delete(c.serving, f.id)
	c.mu.Unlock()
	if err != nil {
		b, err = encodeFrame(kindRefusal, f.id, refusal.Of(err))
	}
	if err == nil {
		err = c.send(c.ctx, b)
	}
	if err != nil {
		c.close(err)
	}
}

// execute runs an operation, or the callback of an own call.
func (c *conn) execute(ctx context.Context, f frame) (out any, err error) {
	var r request
	input, err := decoding.UnmarshalFirst(f.payload, &r)
	if err != nil {
		return nil, fmt.Errorf("read a request: %w", err)
	}
	decode := func(in any) error { return decoding.Unmarshal(input, in) }
	if r.Parent == 0 {
		r.Callback = &Callback{ask: func(ctx context.Context, question, answer any) error {
			return c.call(ctx, request{Parent: f.id}, question, answer)
		}}
		if r.Reserves {
			return c.serveWithReservation(ctx, &r.header, decode)
		}
		return c.router.serve(ctx, &r.header, decode)
	}
	if r.Reserve > 0 {
		c.reserve(r.Parent, r.Reserve)
		return true, nil
	}
	p := c.beginQuestion(r.Parent)
	if p == nil {
		return nil, errCallOver
	}
	defer p.questions.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	question, err := p.callback.decode(decode)
	if err == nil {
		err = p.callback.ask(ctx, question, &out)
	}
	return out, err
}

// beginQuestion returns the own call that a question belongs to, and keeps it from returning; nil if it is over or takes no questions.
func (c *conn) beginQuestion(id uint64) *pending {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pending[id]
	if p == nil || p.callback == nil {
		return nil
	}
	p.questions.Add(1)
	return p
}
