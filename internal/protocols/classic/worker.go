package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/popping"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// worker serves one driver of connections, to which it belongs.
type worker struct {
	d      *Door
	driver remoting.Driver
	loop   *broker.Loop

	largeBeats map[*remoting.Session]*parsedBeat

	signer  protocol.Signer
	lastKey int // the index of the key that last matched

	// Memory for the request or the answer at hand.
	send    protocol.SendMessageRequest
	pull    protocol.PullMessageRequest
	pop     protocol.PopMessageRequest
	ack     protocol.AckMessageRequest
	hide    protocol.ChangeInvisibleTimeRequest
	receive popping.Request
	heads   heads

	queuePulls []protocol.QueuePull
	sendQueues []int32
}

// NewWorker makes the worker of a driver; it is what remoting.Options wants.
func (d *Door) NewWorker(driver remoting.Driver) remoting.Worker {
	w := &worker{d: d, driver: driver, loop: d.b.NewLoop(d.ctx, broker.Driver{Wake: driver.Wake, Stuck: driver.Replace})}
	driver.Store(w.loop.Submit)
	if d.replica != nil {
		return &replicaWorker{worker: w}
	}
	return w
}

// Begin implements remoting.Worker.
func (w *worker) Begin() { w.loop.Begin() }

// Serve implements remoting.Worker.
func (w *worker) Serve(s *remoting.Session, c *protocol.Command) {
	if w.screens() && !w.screen(s, c, &w.conn(s).signIn) {
		return
	}
	if isLargeBeat(c) {
		w.serveLargeBeat(s, c, func(s *remoting.Session, c *protocol.Command) { w.dispatch(w.conn(s), c) })
	} else if !w.loop.Crowded(true) || !w.pauses(s, c) {
		w.dispatch(w.conn(s), c)
	}
}

// pauses has a session wait for the disk, which is behind, if its request would add to that.
func (w *worker) pauses(s *remoting.Session, c *protocol.Command) bool {
	waits := hasFlag(c.Code, storesMessages) || w.loop.Crowded(false) && hasFlag(c.Code, storesState)
	if waits && s.Pause() {
		w.loop.Relieved(w.driver.Resume)
	}
	return waits
}

// dispatch authenticates a request and gives it to its handler.
func (w *worker) dispatch(conn *conn, c *protocol.Command) {
	if w.readsCredentials() || conn.who != &conn.caller {
		if err := w.identify(conn, c); err != nil {
			conn.refuse(c, err)
			return
		}
	}
	w.handle(conn, c)
}

// handle gives a request of conn.who to its handler.
func (w *worker) handle(conn *conn, c *protocol.Command) {
	h := w.d.ruleOf(c.Code)
	if h == nil {
		conn.refuse(c, &refusal.Error{Reason: refusal.Unsupported, Text: " request type " + itoa(int64(c.Code)) + " not supported"})
		return
	}
	switch err := w.admit(conn, c, h); {
	case err != nil:
		conn.refuse(c, err)
	case h.hot != nil:
		if err := h.hot(w, conn, c); err != nil {
			conn.refuse(c, err)
		}
	case h.reads:
		w.loop.GoRead(conn.reply(c, 0), conn.task(c, h.cold))
	default:
		w.loop.Go(conn.reply(c, 0), conn.task(c, h.cold))
	}
}

// Flush implements remoting.Worker.
func (w *worker) Flush() {
	if w.loop.Flush() {
		w.driver.StoreAgain()
	}
}

// Closed implements remoting.Worker.
func (w *worker) Closed(s *remoting.Session) {
	delete(w.largeBeats, s)
	if w.d.opts.NameServer != nil {
		w.d.opts.NameServer.Closed(s)
	}
	if c, ok := s.Attachment.(*conn); ok {
		w.loop.Forget(c)
		w.d.b.Disconnect(&c.caller)
	}
}
