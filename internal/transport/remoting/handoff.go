package remoting

import (
	"net"
	"sync"
)

// Handoff is a net.Listener for the server of another protocol, which gets connections from Options.HTTP or Options.HTTP2.
type Handoff struct {
	addr  handoffAddr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

type handoffAddr string

// Network implements net.Addr.
func (handoffAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a handoffAddr) String() string { return string(a) }

// NewHandoff makes a listener that reports an address.
func NewHandoff(addr string) *Handoff {
	return &Handoff{addr: handoffAddr(addr), conns: make(chan net.Conn), done: make(chan struct{})}
}

// Put waits until the connection is accepted, or closes it if the listener is closed.
func (l *Handoff) Put(c net.Conn) {
	select {
	case l.conns <- c:
	case <-l.done:
		c.Close()
	}
}

// Accept implements net.Listener.
func (l *Handoff) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Handoff) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (l *Handoff) Addr() net.Addr { return l.addr }

// Encrypted reports whether a connection that was handed off uses TLS.
func Encrypted(c net.Conn) bool {
	_, ok := c.(secureConn)
	return ok
}
