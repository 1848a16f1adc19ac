package proxy

import (
	"net/netip"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Worker has the proxies and forwarded sessions of one event loop, and belongs to that loop's goroutine. The Attachment of a session is a
// *proxy for a client, and a *forwardedSession for a stream from another node.
type Worker struct {
	node    *Node
	loop    *broker.Loop
	guard   *auth.Guard
	handler Handler

	left []Conn // whose leadership is over; the broker is told when the views are given back
	kept int    // bytes that are not in Node.memory yet: an atomic addition for each request would wait for its copy to reach the memory
}

// NewWorker makes the worker of an event loop.
func (n *Node) NewWorker(loop *broker.Loop, guard *auth.Guard, handler Handler) *Worker {
	return &Worker{node: n, loop: loop, guard: guard, handler: handler}
}

// forwardedSession is the leader's state for a client whose requests another node forwards. The requests are served in one term only, so
// that none is stored after an earlier one was refused.
type forwardedSession struct {
	term     uint64
	conn     Conn
	identity *broker.Identity // see greeting
	beat     *broker.Identity // see greeting; until the first request

	entry netip.AddrPort // by which the client has reached the other node

	inDoubt int              // how many of its next sends are in doubt
	earlier *sending.Earlier // the search result for those sends
}

// attachment returns the forwarded session or the proxy of a session, and makes the proxy at first use.
func (w *Worker) attachment(s *remoting.Session) any {
	if s.Attachment == nil {
		s.Attachment = w.newProxy(s)
	}
	return s.Attachment
}

// SignIn returns what a client's session has proven to this node. It returns nil for a stream from another node, which has screened the client.
func (w *Worker) SignIn(s *remoting.Session) *auth.SignIn {
	if p, ok := w.attachment(s).(*proxy); ok {
		return &p.signIn
	}
	return nil
}

// Serve takes the request that a session is serving.
func (w *Worker) Serve(s *remoting.Session, c *protocol.Command) {
	switch a := w.attachment(s).(type) {
	case *proxy:
		a.serve(c)
	case *forwardedSession:
		w.serveForwarded(a, s, c)
	}
}

func (w *Worker) serveForwarded(g *forwardedSession, s *remoting.Session, c *protocol.Command) {
	if g.conn == nil {
		g.conn = w.handler.NewConn(s, nil)
		caller := g.conn.Caller()
		caller.Relay = g.relay(s)
		if g.identity != nil {
			caller.Identity = *g.identity
		}
	}
	beat := g.beat
	switch g.beat = nil; {
	case g.term != w.loop.Term():
		g.conn.Answer(c, codes.Refusal(c, refusal.ErrFollower))
	case abandoned(s, c.Code, c.IsOneway()):
		g.conn.Answer(c, codes.Failure(w.node.b, c, refusal.ErrAbandoned))
	case g.inDoubt > 0 && codes.Has(c.Code, codes.PlainSend) && !c.IsOneway():
		sendAgain(s, g.conn, c, g.earlier)
		if g.inDoubt--; g.inDoubt == 0 {
			g.earlier = nil
		}
	case beat != nil && c.Code == protocol.ReqHeartBeat:
		g.conn.ServeAs(beat, c)
	default:
		g.conn.Serve(c)
	}
}

// BeforeFlush disconnects from the broker the connections that proxies have left. Call it before [broker.Loop.Flush].
func (w *Worker) BeforeFlush() {
	for _, c := range w.left {
		c.Disconnect()
	}
	w.left = nil
}

// AfterFlush reports the memory of the kept requests to the node's budget. Call it after [broker.Loop.Flush].
func (w *Worker) AfterFlush() {
	if w.kept != 0 {
		w.node.memory.CountCopies(int64(w.kept))
		w.kept = 0
	}
}

// Closed ends the proxy or the forwarded session of a session.
func (w *Worker) Closed(s *remoting.Session) {
	switch a := s.Attachment.(type) {
	case *proxy:
		a.close()
	case *forwardedSession:
		if a.conn != nil {
			w.left = append(w.left, a.conn)
		}
	}
	w.BeforeFlush()
	w.AfterFlush()
}
