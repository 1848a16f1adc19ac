package proxy

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Handler serves requests with the broker of this node, on one event loop.
type Handler interface {
	// NewConn connects a session to the broker. The answers go to link, or straight to the session if link is nil.
	NewConn(s *remoting.Session, link *Link) Conn
	// ParseHeartbeat parses the body of a session's heartbeat.
	ParseHeartbeat(s *remoting.Session, body []byte) (*protocol.HeartbeatData, error)
}

// Conn is a client's connection to the broker of this node.
type Conn interface {
	// Caller is the client without the credentials of any request. It may be changed before the first request.
	Caller() *broker.Caller
	// Serve authenticates, admits and serves a request.
	Serve(c *protocol.Command)
	// ServeAs is Serve for a request that has been authenticated.
	ServeAs(id *broker.Identity, c *protocol.Command)
	// SendAgain is Serve for a send in doubt. If authentication fails, SendAgain returns the error and does not answer.
	SendAgain(c *protocol.Command, earlier *sending.Earlier) error
	// Answer sends the answer to a request, unless the request is one-way.
	Answer(request, answer *protocol.Command)
	// Disconnect makes the broker forget the connection and its waiting requests.
	Disconnect()

	// ServeRoute is Serve for a route request at a node that reaches no leader.
	ServeRoute(c *protocol.Command)
	// DecodeSend authenticates and decodes a send for the spool, and returns the sender. It returns nil if it has refused the send.
	DecodeSend(r *sending.Request, c *protocol.Command, token auth.TokenCache) *broker.Caller
	// AnswerSpooled answers that send with the result of the spool.
	AnswerSpooled(c *protocol.Command, sent *sending.Sent, err error)
}

// Link brings the answers of this node's broker to a proxy. A proxy makes a new link each time it turns to this node.
type Link struct {
	p    *proxy
	conn Conn
}

// Closed reports whether the proxy has left the link, and drops its answers.
func (l *Link) Closed() bool { return l.p.local != l }

// Put takes an answer. buffer is the session's output with the answer appended, or only the answer if the reply is detached.
func (l *Link) Put(to broker.Reply, buffer []byte, v Verdict) {
	p := l.p
	if to.Detached {
		own := Verdict{NotLeader: v.NotLeader, Stored: slices.Clone(v.Stored)}
		p.s.Run(func() {
			if p.local == l && p.answered(to.ID, own) {
				p.s.Out = append(p.s.Out, buffer...)
			}
		})
	} else if p.local == l && p.answered(to.ID, v) {
		p.s.Out = buffer
	}
}
