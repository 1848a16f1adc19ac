package classic

import (
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/classic/proxy"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// worker serves one driver of connections, to which it belongs.
type worker struct {
	d       *Server
	driver  remoting.Driver
	loop    *broker.Loop
	guard   *auth.Guard
	proxies *proxy.Worker // nil on a single node

	largeBeats map[*remoting.Session]*parsedBeat

	// Memory for the current request or answer.
	send    protocol.SendMessageRequest
	pull    protocol.PullMessageRequest
	pop     protocol.PopMessageRequest
	ack     protocol.AckMessageRequest
	hide    protocol.ChangeInvisibleTimeRequest
	receive popping.Request
	heads   headerBuffers

	queuePulls []protocol.QueuePull
	sendQueues []int32
}

// NewWorker makes the worker of a driver; it is what remoting.Options wants.
func (d *Server) NewWorker(driver remoting.Driver) remoting.Worker {
	w := &worker{d: d, driver: driver, loop: d.b.NewLoop(d.ctx, broker.Driver{Wake: driver.Wake, Stuck: driver.Replace})}
	driver.Store(w.loop.Submit)
	w.guard = auth.NewGuard(w.loop, d.opts.Access, d.opts.Failures)
	if d.node != nil {
		w.proxies = d.node.NewWorker(w.loop, w.guard, w)
	}
	return w
}

// Begin implements remoting.Worker.
func (w *worker) Begin() { w.loop.Begin() }

// Serve implements remoting.Worker.
func (w *worker) Serve(s *remoting.Session, c *protocol.Command) {
	if w.d.opts.RefusePlainSecrets && w.hasPlainToken(s, c) {
		w.newConn(s).refuse(c, refusal.New(refusal.Unauthenticated, admission.PlainSecret))
		return
	}
	if w.guard.Screens() && !w.screen(s, c) {
		return
	}
	if isLargeBeat(c) {
		w.serveLargeBeat(s, c)
	} else if !w.loop.Crowded(true) || !w.pauses(s, c) {
		w.serve(s, c)
	}
}

// hasPlainToken reports whether a client of this node has sent a token that others could read.
func (w *worker) hasPlainToken(s *remoting.Session, c *protocol.Command) bool {
	return !s.Encrypted() && !s.Remote().Addr().IsLoopback() && auth.HasToken(c) && (w.proxies == nil || w.proxies.SignIn(s) != nil)
}

// screen reports whether to serve a request now, at a node that requires authentication.
func (w *worker) screen(s *remoting.Session, c *protocol.Command) bool {
	var in *auth.SignIn
	if w.proxies == nil {
		in = &w.conn(s).signIn
	} else if in = w.proxies.SignIn(s); in == nil {
		return true
	}
	serve, err := w.guard.Screen(s, c, in)
	if err != nil {
		w.newConn(s).refuse(c, err)
	}
	return serve
}

// serve gives a request to the session's proxy, or on a single node to its handler.
func (w *worker) serve(s *remoting.Session, c *protocol.Command) {
	if w.proxies != nil {
		w.proxies.Serve(s, c)
	} else {
		w.dispatch(w.conn(s), c)
	}
}

// pauses pauses a session whose request would add writes while the disk is behind, and reports whether it did.
func (w *worker) pauses(s *remoting.Session, c *protocol.Command) bool {
	waits := codes.Has(c.Code, codes.StoresMessages) || w.loop.Crowded(false) && codes.Has(c.Code, codes.StoresState)
	if waits && s.Pause() {
		w.loop.Relieved(w.driver.Resume)
	}
	return waits
}

// dispatch authenticates a request and gives it to its handler.
func (w *worker) dispatch(conn *conn, c *protocol.Command) {
	if w.guard.ReadsCredentials() || conn.who != &conn.caller {
		if err := w.identify(conn, c); err != nil {
			conn.refuse(c, err)
			return
		}
	}
	w.handle(conn, c)
}

// handle gives a request of conn.who to its handler.
func (w *worker) handle(conn *conn, c *protocol.Command) {
	h := w.d.handlerOf(c.Code)
	if h == nil {
		conn.refuse(c, &refusal.Error{Reason: refusal.Unsupported, Text: " request type " + itoa(int64(c.Code)) + " not supported"})
		return
	}
	err := w.guard.Admit(conn.who, c, h.rule)
	if err == nil {
		err = h.serve(w, conn, c)
	}
	if err != nil {
		conn.refuse(c, err)
	}
}

// Flush implements remoting.Worker.
func (w *worker) Flush() {
	if w.proxies != nil {
		w.proxies.BeforeFlush()
		defer w.proxies.AfterFlush()
	}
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
	if w.proxies != nil {
		w.proxies.Closed(s)
	} else if c, ok := s.Attachment.(*conn); ok {
		c.Disconnect()
	}
}
