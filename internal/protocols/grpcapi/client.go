package grpcapi

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	maxClientIDBytes = 255
	maxClients       = 1024 // on one connection; a load balancer may share its connections among clients
)

// clientKey identifies a client. The key includes the user, so that nobody can take over a client by naming its ID.
type clientKey struct{ id, user string }

// client is one producer or consumer on a connection. It implements [gateway.Peer].
type client struct {
	conn      *connection
	server    *Server
	key       clientKey
	namespace string // for resources that name none: the Node.js client leaves it out of most
	language  string // as the classic protocol spells it
	began     time.Time

	current    atomic.Pointer[signedSession]
	calls      atomic.Int64 // number of calls so far
	terminated atomic.Bool  // from NotifyClientTermination until a route query or a heartbeat shows a new start

	mu        sync.Mutex // guards the following
	timer     *time.Timer
	seenCalls int64 // calls, at the last check
	silent    int   // checks in a row without a call
	closed    bool
	settings  *v2.Settings      // as the client has sent them; nil if it has not
	heartbeat clients.Heartbeat // its slices are replaced, never changed
	beatAt    time.Time
	stream    *telemetryStream // nil if it has none

	clientType v2.ClientType           // of its settings, or else of its heartbeat
	plain      map[subscription]uint64 // the IDs of their topics: see receivesLite
}

// signedSession is a session with its identity.
type signedSession struct {
	*gateway.Session
	caller broker.Caller
}

// call is a client together with the session of the current request.
type call struct {
	*client
	session *signedSession
}

// begin finds the client of a call, or registers it.
func (s *Server) begin(ctx context.Context) (call, error) {
	conn := connectionOf(ctx)
	if conn.LacksTLS() {
		return call{}, refuse(v2.Code_FORBIDDEN, "%s: switch TLS on in the client, with the same port", remoting.PlainTextRefusal)
	}
	identity, err := conn.identify(ctx)
	if err != nil {
		return call{}, err
	}
	id := strings.TrimSpace(header(ctx, headerClientID))
	if id == "" || len(id) > maxClientIDBytes {
		return call{}, refuse(v2.Code_CLIENT_ID_REQUIRED, "the header %s has %d bytes: it has to name the client, with 1 to %d", headerClientID, len(id), maxClientIDBytes)
	}
	c, err := conn.client(ctx, clientKey{id, identity.User}, identity)
	if err != nil {
		return call{}, err
	}
	c.calls.Add(1)
	session := c.current.Load()
	if session.caller.Identity != identity {
		session = c.changeKey(ctx, identity)
	}
	return call{c, session}, nil
}

func (c *connection) client(ctx context.Context, key clientKey, identity broker.Identity) (*client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch found := c.clients[key]; {
	case found != nil:
		return found, nil
	case c.closed:
		return nil, context.Canceled
	case len(c.clients) >= maxClients:
		return nil, refuse(v2.Code_TOO_MANY_REQUESTS, "this connection has %d clients, which is the limit: use another connection", maxClients)
	}
	n := &client{conn: c, server: c.server, key: key, namespace: validText(header(ctx, headerNamespace)), language: languageOfHeader(header(ctx, headerLanguage))}
	n.began = time.Now()
	n.heartbeat = clients.Heartbeat{ClientID: validText(key.id), Language: n.language, Version: protocol.ServerVersion, Release: releaseOf(header(ctx, headerVersion))}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.current.Store(n.openSession(identity))
	n.timer = panics.AfterFunc(c.server.log, n.checkPeriod(), n.check)
	c.clients[key] = n
	return n, nil
}

// releaseOf returns the client version from a header, if the version is safe to use in a table and as a metric label.
func releaseOf(text string) string {
	const maxBytes = 32
	if text == "" || len(text) > maxBytes || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "unknown"
	}
	return text
}

func (c *client) openSession(identity broker.Identity) *signedSession {
	return &signedSession{Session: c.server.gateway.Open(identity, c), caller: broker.Caller{Identity: identity}}
}

// changeKey replaces the session of a client that signs with another key of its user, so that the first key can be revoked.
func (c *client) changeKey(ctx context.Context, identity broker.Identity) *signedSession {
	c.mu.Lock()
	old := c.current.Load()
	if c.closed || old.caller.Identity == identity {
		c.mu.Unlock()
		return old
	}
	session, registered := c.openSession(identity), !c.beatAt.IsZero()
	c.current.Store(session)
	c.mu.Unlock()
	c.server.closeSession(old, true)
	if registered {
		_ = c.beat(ctx, nil) // the client learns of a refusal with its next heartbeat
	}
	return session
}

// admit checks the access rules on this node's replica. It is for calls that reach no leader, and for the work before a call reaches one.
func (c call) admit(action admission.Action, on admission.Resource) error {
	return c.server.catalog.Admit(&c.session.caller, action, on)
}

// checksPerExpiry is how often a client is checked within client-expiry.
const checksPerExpiry = 4

func (c *client) checkPeriod() time.Duration {
	return c.server.catalog.Config().ClientExpiry / checksPerExpiry
}

// check drops a client that has been silent for client-expiry. One with a telemetry stream stays registered, because its heartbeats may go to other nodes.
func (c *client) check() {
	c.mu.Lock()
	if calls := c.calls.Load(); calls != c.seenCalls || c.stream != nil {
		c.seenCalls, c.silent = calls, 0
	} else {
		c.silent++
	}
	expired, due := c.silent >= checksPerExpiry, !c.closed && c.stream != nil && !c.beatAt.IsZero() && time.Since(c.beatAt) > c.checkPeriod()/2
	if !c.closed {
		c.timer.Reset(c.checkPeriod())
	}
	c.mu.Unlock()
	switch {
	case expired:
		c.leave()
	case due:
		_ = c.beat(c.server.stopping, nil) // as in changeKey
	}
}

// leave removes the client from its connection, which stays open.
func (c *client) leave() {
	c.conn.mu.Lock()
	listed := c.conn.clients[c.key] == c
	if listed {
		delete(c.conn.clients, c.key)
		c.server.tasks.Add(1)
	}
	c.conn.mu.Unlock()
	if listed {
		defer c.server.tasks.Done()
		c.close(true)
	}
}

func (c *client) close(keepLeases bool) {
	c.mu.Lock()
	c.closed = true
	c.timer.Stop()
	c.mu.Unlock()
	c.server.closeSession(c.current.Load(), keepLeases)
}

// closeSession ends a session. With keepLeases its leases are renewed further, because the client may go on through other connections or nodes.
func (s *Server) closeSession(session *signedSession, keepLeases bool) {
	session.Close()
	if keepLeases && session.HasLeases() {
		s.tasks.Go(s.log, func() { session.RenewLeases(s.stopping) })
	}
}
