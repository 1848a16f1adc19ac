package frontend

import (
	"bufio"
	"context"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Conn is a client's connection. Any goroutine may use it.
type Conn struct {
	net.Conn
	listener *Listener
	identity broker.Identity

	// These are set by Listener.Serve.
	work, waits context.Context
	endWaits    context.CancelFunc
	tasks       panics.Tasks
	input       *bufio.Reader

	signInTimer *time.Timer // nil if the connection has none
	anonymous   atomic.Bool // it has to sign in, and has not
	interrupted atomic.Bool
	reported    atomic.Bool // a violation was logged
	released    atomic.Bool
	unanswered  atomic.Int32 // frames that are read and not released
}

// Open applies the rules to a connection from [Listener.Accept]. The caller must call [Conn.Close], or [Conn.Release] if it closes raw itself.
func (l *Listener) Open(raw net.Conn) *Conn {
	name, problem := remoting.CertifiedName(remoting.WithConn(context.Background(), raw))
	c := &Conn{Conn: raw, listener: l, identity: admission.ConnectionIdentity(l.protocol.Name, AddrPort(raw.RemoteAddr()), name, problem)}
	l.open.Add(1)
	c.expectSignIn()
	return c
}

// AddrPort returns the IP address and port of a TCP address, or 0.0.0.0:0 for any other.
func AddrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok && tcp.AddrPort().IsValid() {
		return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
}

// serve runs the handler of [Listener.Serve].
func (c *Conn) serve(stopping, work context.Context, handle func(*Conn) error) {
	defer c.Close()
	if c.LacksTLS() {
		c.Abort(errPlainText)
		return
	}
	c.work = work
	c.waits, c.endWaits = context.WithCancel(stopping)
	defer context.AfterFunc(stopping, func() { c.SetReadDeadline(time.Now()) })()
	defer context.AfterFunc(work, c.Interrupt)()
	c.run(func() error { return handle(c) })
	c.end(nil)
	c.tasks.Wait()
}

// run calls f, and ends the connection if f fails or panics.
func (c *Conn) run(f func() error) {
	defer func() {
		if c.listener.Panicked(recover()) {
			c.end(nil)
		}
	}()
	if err := f(); err != nil {
		c.end(err)
	}
}

func (c *Conn) end(cause error) {
	c.endWaits()
	c.Abort(cause)
}

// Go calls f in a new goroutine. An error or a panic of f ends the connection. [Listener.Serve] waits for f before it closes the connection.
func (c *Conn) Go(f func() error) { c.tasks.Go(c.listener.Log, func() { c.run(f) }) }

// Waits returns the context of requests that wait for something. It ends when the client disconnects or the server begins to stop.
func (c *Conn) Waits() context.Context { return c.waits }

// Identity returns who the client is by its address and its certificate.
func (c *Conn) Identity() broker.Identity { return c.identity }

// LacksTLS reports whether the connection is in plain text although tls-mode is enforcing.
func (c *Conn) LacksTLS() bool { return c.listener.RequireTLS && !remoting.Encrypted(c.Conn) }

// Endpoints returns, by node, the host:port at which this client reaches the protocol.
func (c *Conn) Endpoints() map[uint64]string {
	return c.listener.Endpoints(c.listener.protocol.Name, AddrPort(c.LocalAddr()))
}

// Read implements [net.Conn]. It fails after an interruption, also if a library has cleared the deadline since.
func (c *Conn) Read(b []byte) (int, error) {
	if c.interrupted.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(b)
}

// Interrupt makes all reads and writes fail, and implements [memory.Peer]. Unlike Close, it never waits for a write of TLS.
func (c *Conn) Interrupt() {
	c.interrupted.Store(true)
	c.SetDeadline(time.Now())
}

// Release stops counting and bounding the connection. It may be repeated.
func (c *Conn) Release() {
	if !c.released.Swap(true) {
		c.SignedIn()
		c.listener.open.Add(-1)
	}
}

// Close releases and closes the connection.
func (c *Conn) Close() error {
	c.Release()
	return c.Conn.Close()
}
