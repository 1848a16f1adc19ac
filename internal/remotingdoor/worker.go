package remotingdoor

import (
	"context"
	"errors"
	"net/netip"
	"runtime/debug"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/remoting"
	"github.com/metaqio/metaq/internal/shard"
)

// worker serves one driver of connections. All but what mu guards belongs to it.
type worker struct {
	d       *Door
	driver  remoting.Driver
	stuck   func() // driver.Replace
	pass    *broker.Pass
	cur     *flight // of this pass
	begun   bool    // the pass holds the views
	spare   spares
	off     []*shard.Batch // of this pass, besides cur's, and of pops that were woken
	answers broker.Answers // to those who have waited
	after   []func()       // to be done when the pass has ended
	props   []byte         // unescaped properties of the message at hand
	send    protocol.SendMessageRequest
	pull    protocol.PullMessageRequest
	pop     protocol.PopMessageRequest
	popHead popHead
	ack     protocol.AckMessageRequest
	hide    protocol.ChangeInvisibleTimeRequest

	mu       sync.Mutex // guards the following
	landed   []*flight  // whose batches are done
	woken    bool       // a waiting pull is to be looked at
	flushing bool       // the worker will see both by itself

	took []*flight

	head    []byte // of JSON answers to sends, with this configuration
	headFor *broker.Config

	pulled  int64     // pulls that this pass has answered
	pulling time.Time // when the first pull of this pass came; zero before
}

// conn is what the door keeps with a connection.
type conn struct {
	s         *remoting.Session
	client    *broker.Client // of the last heartbeat
	halves    broker.Conn
	storeHost netip.AddrPort
	hostHex   []byte // the address part of offset message ids
	// name is how the log calls whoever decides something over the connection, while that has nameOf.
	name   string
	nameOf *broker.Client
	waits  map[*broker.Waiting]struct{}
	// fingerprint is that of the last heartbeat that told all subscriptions.
	fingerprint int32
}

// actor is broker.Actor for the connection.
func (c *conn) actor() string {
	if c.name == "" || c.nameOf != c.client {
		c.name, c.nameOf = broker.Actor(c.client, c.s.Remote()), c.client
	}
	return c.name
}

// NewWorker makes the worker of a driver; it is what remoting.Options wants.
func (d *Door) NewWorker(driver remoting.Driver) remoting.Worker {
	w := &worker{d: d, driver: driver}
	w.pass = d.b.NewPass(w.wake)
	w.stuck = driver.Replace
	w.answers = broker.Answers{Pull: w.answerWaiting, Pop: w.answerWaitingPop, MayPop: w.mayPop}
	w.cur = w.newFlight()
	driver.Store(w.store)
	return w
}

// wake is called, from anywhere, when a waiting pull is to be looked at.
func (w *worker) wake() {
	w.mu.Lock()
	wake := !w.flushing && !w.woken
	w.woken = true
	w.mu.Unlock()
	if wake {
		w.driver.Wake()
	}
}

func (w *worker) newFlight() *flight {
	if f := w.spare.get(); f != nil {
		return f
	}
	f := &flight{w: w}
	f.batch.Done, f.batch.Stuck = f.done, w.stuck
	return f
}

// Begin implements remoting.Worker.
func (w *worker) Begin() {
	w.pass.Begin(&w.cur.batch)
	w.begun = true
}

// Serve implements remoting.Worker.
func (w *worker) Serve(s *remoting.Session, c *protocol.Command) {
	if sh := w.d.b.Shard(); sh.Crowded(true) && (brings(c.Code) || sh.Crowded(false) && changes(c.Code)) {
		if s.Pause() {
			sh.Relieved(w.driver.Resume)
		}
		return
	}
	h, ok := w.d.table[c.Code]
	switch {
	case !ok:
		w.d.b.Stats.RefusedFor[broker.Unsupported].Add(1)
		w.answer(s, c, c.Reply(protocol.RespRequestCodeNotSupported, " request type "+itoa(int64(c.Code))+" not supported"))
	case h.hot != nil:
		h.hot(w, s, c)
	case h.reads:
		w.goRead(s, c, h.cold)
	default:
		w.goCold(s, c, h.cold)
	}
}

// brings says whether requests of a code have messages to be stored. While the disk does not keep up, they wait with those who send them.
func brings(code int32) bool {
	switch code {
	case protocol.ReqSendMessage, protocol.ReqSendMessageV2, protocol.ReqSendBatchMessage, protocol.ReqSendReplyMessage, protocol.ReqSendReplyMessageV2, protocol.ReqConsumerSendMsgBack:
		return true
	}
	return false
}

// changes says whether requests of a code put something small into the log. They wait only when there is very much of it.
func changes(code int32) bool {
	switch code {
	case protocol.ReqEndTransaction, protocol.ReqUpdateConsumerOffset, protocol.ReqPullMessage, protocol.ReqLitePullMessage, protocol.ReqPopMessage,
		protocol.ReqAckMessage, protocol.ReqBatchAckMessage, protocol.ReqChangeMessageInvisibletime:
		return true
	}
	return false
}

// later does something when the pass has ended and views are not held any more.
func (w *worker) later(f func()) { w.after = append(w.after, f) }

// answer writes the answer of a hot request.
func (w *worker) answer(s *remoting.Session, c *protocol.Command, a *protocol.Command) {
	if a != nil && !c.IsOneway() {
		s.Out = a.Append(s.Out)
	}
}

// refuse answers a hot request with an error.
func (w *worker) refuse(s *remoting.Session, c *protocol.Command, err error) {
	w.answer(s, c, c.Reply(w.d.outcome(err)))
}

// goCold serves a request on the pool, with a copy of it.
func (w *worker) goCold(s *remoting.Session, c *protocol.Command, serve func(context.Context, *request) *protocol.Command) {
	w.detachTo(s, c, serve, w.d.b.Go)
}

// goRead is goCold for a request that may wait for the budget of reads, and for room: its answer may be large.
func (w *worker) goRead(s *remoting.Session, c *protocol.Command, serve func(context.Context, *request) *protocol.Command) {
	w.detachTo(s, c, func(ctx context.Context, r *request) *protocol.Command {
		if s.Full() {
			s.Run(func() { s.Later(func() { w.goRead(s, r.Command, serve) }) })
			return nil
		}
		return serve(ctx, r)
	}, w.d.b.GoRead)
}

// postpone serves a copy of a request when there is room for its answer.
func (w *worker) postpone(s *remoting.Session, c *protocol.Command, serve func(*worker, *remoting.Session, *protocol.Command)) {
	r := clone(c)
	s.Later(func() { serve(w, s, r) })
}

func (w *worker) detachTo(s *remoting.Session, c *protocol.Command, serve func(context.Context, *request) *protocol.Command, pool func(func()) bool) {
	err := w.detach(s, c, serve, func(f func()) error {
		if !pool(f) {
			return errPoolFull
		}
		return nil
	})
	if err != nil {
		w.refuse(s, c, err)
	}
}

var errPoolFull = &broker.Error{
	Reason: broker.Busy, Text: "[OVERLOAD]system busy, start flow control for a while: too many requests wait that may need the disk (pool-queue)",
}

// detach serves a copy of a request away from the pass, where run runs it. The error is run's.
func (w *worker) detach(s *remoting.Session, c *protocol.Command, serve func(context.Context, *request) *protocol.Command, run func(func()) error) error {
	r := &request{Command: clone(c), d: w.d, s: s, client: w.conn(s).client, at: time.Now()}
	return run(func() {
		ctx, cancel := context.WithTimeout(w.d.ctx, coldTime)
		defer cancel()
		if a := r.serve(ctx, serve); a != nil && !r.IsOneway() {
			s.Post(a.Append(nil))
		}
	})
}

// serve calls the handler. A panic in it is answered, and ends nothing else.
func (r *request) serve(ctx context.Context, handle func(context.Context, *request) *protocol.Command) (a *protocol.Command) {
	defer func() {
		if p := recover(); p != nil {
			r.d.opts.Log.Error("request failed", "code", r.Name(), "client", r.s.Remote().String(), "panic", p, "stack", string(debug.Stack()))
			a = r.fail(errPanic)
		}
	}()
	return handle(ctx, r)
}

var errPanic = errors.New("the request failed in the server: see its log")

// clone copies a command whose memory is about to be used again.
func clone(c *protocol.Command) *protocol.Command {
	n := *c
	n.Ext = protocol.Ext{}
	for i := range c.Ext.Len() {
		f := c.Ext.At(i)
		n.Ext.SetBytes(string(f.Key), c.Ext.Value(f))
	}
	n.Body = append([]byte(nil), c.Body...)
	return &n
}

// conn is what the door keeps with a connection.
func (w *worker) conn(s *remoting.Session) *conn {
	if c, ok := s.Attachment.(*conn); ok {
		return c
	}
	c := &conn{s: s, halves: broker.Conn{Peer: peer{s}}, storeHost: w.d.opts.StoreHost(s)}
	c.hostHex = appendHostHex(nil, c.storeHost)
	s.Attachment = c
	return c
}

// store submits what the pass has changed. The disk may keep it there while another goroutine goes on with Flush.
func (w *worker) store() {
	w.mu.Lock()
	w.flushing = true
	w.mu.Unlock()
	if w.begun {
		w.end()
	}
	n := len(w.off)
	if n == 0 {
		return
	}
	sh, last := w.d.b.Shard(), w.off[n-1]
	for _, b := range w.off[:n-1] {
		sh.Put(b)
	}
	clear(w.off)
	w.off = w.off[:0]
	sh.Submit(last) // from here on the worker may be somebody else's
}

// Flush implements remoting.Worker: it answers those whose batches are done and those whose wait is over.
func (w *worker) Flush() {
	w.timePulls()
	for i, f := range w.after {
		f()
		w.after[i] = nil
	}
	w.after = w.after[:0]
	for {
		w.mu.Lock()
		w.took, w.landed = w.landed, w.took[:0]
		woken := w.woken
		w.woken = false
		if len(w.took) == 0 && !woken {
			w.flushing = false
			w.mu.Unlock()
			break
		}
		w.mu.Unlock()
		for i, f := range w.took {
			w.answerFlight(f)
			w.spare.put(f)
			w.took[i] = nil
		}
		if woken {
			w.Begin()
			w.pass.Woken(&w.answers)
			w.end()
		}
	}
	if len(w.off) > 0 { // what those who were woken have changed is to be true before they know
		w.driver.StoreAgain()
	}
}

// timePulls notes how long the pulls of this pass took that were answered at once: all of them the same, since it is
// the pass that takes the time.
func (w *worker) timePulls() {
	if w.pulling.IsZero() {
		return
	}
	if w.pulled > 0 {
		w.d.b.Stats.PullTime.ObserveN(time.Since(w.pulling), w.pulled)
	}
	w.pulled, w.pulling = 0, time.Time{}
}

// end ends the pass; its batch, when there is something in it, is to be submitted.
func (w *worker) end() {
	w.begun = false
	if b, full := w.pass.Finish(); full {
		w.off = append(w.off, b)
		w.cur = w.newFlight()
	}
}

// split begins another batch in the pass: one has a largest size.
func (w *worker) split() {
	w.end()
	w.Begin()
}

// Closed implements remoting.Worker.
func (w *worker) Closed(s *remoting.Session) {
	if w.d.opts.NameServer != nil {
		w.d.opts.NameServer.Closed(s)
	}
	c, ok := s.Attachment.(*conn)
	if !ok {
		return
	}
	for wait := range c.waits {
		w.pass.Forget(wait)
	}
	c.waits = nil
	w.d.b.Disconnected(&c.halves, c.client)
	if c.client != nil {
		client := c.client
		c.client = nil
		w.d.b.Gone(client)
	}
}
