package remoting

import (
	"context"
	"net"
	"syscall"
)

// PeerClosed reports whether the peer has closed its side of the connection, even if requests before the end are still unread. It costs a
// system call. Only the worker may call it.
func (s *Session) PeerClosed() bool {
	if s.HalfClosed() || s.gone {
		return true
	}
	if r, ok := s.core.io.(*routine); ok {
		return peerClosed(r.conn)
	}
	return s.sock.peerClosed()
}

// peerClosed asks the operating system about the socket below conn and its wrappers. It is false if there is none.
func peerClosed(conn net.Conn) (closed bool) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return peerClosed(c.NetConn())
	case syscall.Conn:
		raw, err := c.SyscallConn()
		return err != nil || raw.Control(func(fd uintptr) { closed = descriptorClosed(fd) }) != nil || closed
	}
	return false
}

// NetConn returns the wrapped connection.
func (c *Adopted) NetConn() net.Conn { return c.Conn }

// NetConn returns the wrapped connection.
func (c *replayConn) NetConn() net.Conn { return c.Conn }

type connKey struct{}

// WithConn returns a context for the HTTP requests of a connection, for [PeerClosed].
func WithConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// PeerClosed is [Session.PeerClosed] for the connection of [WithConn]. An HTTP server notices the end only after it has read the request's body.
func PeerClosed(ctx context.Context) bool {
	conn, _ := ctx.Value(connKey{}).(net.Conn)
	return peerClosed(conn)
}
