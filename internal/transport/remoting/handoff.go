package remoting

import (
	"container/list"
	"net"
	"sync"
	"time"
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

// MaxAnonymousConns bounds an [AnonymousConns].
const MaxAnonymousConns = 1024

// AnonymousConns are the handed-off connections of a protocol that have not authenticated. The zero value is empty.
type AnonymousConns struct {
	mu     sync.Mutex
	order  list.List // of net.Conn, the oldest first
	places map[net.Conn]*list.Element
}

// Add closes the oldest connection if there are too many. Refusing the newest would let idle connections keep everybody out.
func (a *AnonymousConns) Add(c net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.places == nil {
		a.places = map[net.Conn]*list.Element{}
	}
	a.places[c] = a.order.PushBack(c)
	if a.order.Len() > MaxAnonymousConns {
		oldest := a.order.Remove(a.order.Front()).(net.Conn)
		delete(a.places, oldest)
		oldest.SetWriteDeadline(time.Now()) // so that closing a TLS connection does not wait for a write
		oldest.Close()
	}
}

// Remove may be repeated.
func (a *AnonymousConns) Remove(c net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if place := a.places[c]; place != nil {
		a.order.Remove(place)
		delete(a.places, c)
	}
}
