package remoting

import (
	"cmp"
	"net"
	"net/netip"
)

// This file supports forwarding requests from one server to another, on both sides.

// Frame is the request that is being served, as it came. Only the worker may call it, in Serve.
func (s *Session) Frame() []byte { return s.core.frame }

// Block blocks this session alone until Release, as Pause does until Resume. Only the worker may call it, in Serve.
func (s *Session) Block() { s.blocked, s.paused = true, true }

// Release ends [Session.Block]. Only the worker may call it, in a pass.
func (s *Session) Release() {
	s.paused, s.activeAt = false, s.core.now
	s.Touched()
}

// Adopted is a connection that carries the frames of a client of another server.
type Adopted struct {
	net.Conn
	Remote, Local netip.AddrPort // of its session
	Listener      string         // of the other server, which has accepted the client; may be empty
	Attachment    any            // that its session begins with
}

// Adopt drives a connection that none of the listeners has accepted, and closes it in the end. MaxConns does not refuse it: the
// other server has admitted the client.
func (srv *Server) Adopt(conn *Adopted) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	if srv.stopping {
		conn.Conn.Close()
		return
	}
	srv.open.Add(1)
	srv.wg.Go(func() { srv.serveRoutine(conn, nil, &listener{name: cmp.Or(conn.Listener, "cluster")}, nil) })
}

// CloseWrite closes our side of the connection, if it has sides.
func (c *Adopted) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
