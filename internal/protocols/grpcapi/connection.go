package grpcapi

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/metaqio/metaq/internal/protocols/frontend"
)

// connection is a client's connection. Calls find it as the AuthInfo of their peer.
type connection struct {
	*frontend.Conn
	server *Server
	proxy  bool // its peer is a trusted proxy

	calls       atomic.Int32 // number of open calls
	multiplexed atomic.Bool  // several calls have been open at the same time

	anonymousBytes int                    // only for the reading goroutine
	proven         atomic.Pointer[string] // the user of the last valid signature

	mu      sync.Mutex // guards the following
	clients map[clientKey]*client
	closed  bool
}

// handshaker wraps new connections. TLS has been set up before they get here.
type handshaker struct {
	credentials.TransportCredentials // the methods for clients are never called
	server                           *Server
}

// ServerHandshake implements [credentials.TransportCredentials].
func (h handshaker) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	s := h.server
	c := &connection{Conn: s.opts.Listener.Open(raw), server: s, clients: map[clientKey]*client{}}
	c.proxy = s.opts.Proxies.Has(c.Identity().Addr.Addr())
	s.tasks.Add(1)
	return c, c, nil
}

func connectionOf(ctx context.Context) *connection {
	p, _ := peer.FromContext(ctx)
	return p.AuthInfo.(*connection) //nolint:forcetypeassert // the handshaker makes no other
}

// AuthType implements [credentials.AuthInfo].
func (*connection) AuthType() string { return "metaq" }

// Read implements [net.Conn].
func (c *connection) Read(b []byte) (int, error) {
	if !c.MustSignIn() {
		return c.Conn.Read(b)
	}
	if c.anonymousBytes > frontend.MaxAnonymousRequestBytes {
		c.Abort(frontend.ErrNotSignedIn)
	}
	n, err := c.Conn.Read(b)
	c.anonymousBytes += n
	return n, err
}

// enterCall counts a call until leaveCall.
func (c *connection) enterCall() *connection {
	if c.calls.Add(1) > 1 && !c.multiplexed.Load() {
		c.multiplexed.Store(true)
	}
	return c
}

func (c *connection) leaveCall() { c.calls.Add(-1) }

// broken reports whether the end of the connection may have lost answers. A balancer ends a connection routinely if that is idle, or has one call.
func (c *connection) broken() bool { return c.multiplexed.Load() && c.calls.Load() > 0 }

// Close also ends the sessions of the connection's clients.
func (c *connection) Close() error {
	c.mu.Lock()
	clients, first := c.clients, !c.closed
	c.clients, c.closed = nil, true
	c.mu.Unlock()
	if first {
		defer c.server.tasks.Done()
		broken := c.broken()
		c.server.tasks.Go(c.server.log, func() { // closing a session waits for the leaders
			for _, client := range clients {
				client.close(!broken)
			}
		})
	}
	return c.Conn.Close()
}

// beginCall runs when the headers of a call have arrived, before its body is read. It must not block.
func (s *Server) beginCall(ctx context.Context, info *tap.Info) (_ context.Context, err error) {
	defer s.recoverCall(&err)
	if c := connectionOf(ctx); c.MustSignIn() {
		id := c.authenticate(c.Identity(), first(info.Header[headerAuthorization]), first(info.Header[headerDateTime]))
		if s.catalog.Authenticated(&id) {
			c.MarkSignedIn()
		}
	}
	if info.FullMethodName == v2.MessagingService_Telemetry_FullMethodName { // only its context interrupts a read of the stream
		var cancel context.CancelFunc
		ctx, cancel = s.untilStop(ctx)
		context.AfterFunc(ctx, cancel)
	}
	return ctx, nil
}
