package frontend

import (
	"context"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Conn is a client's connection, with the checks and limits that all protocols share. It is safe for concurrent use.
type Conn struct {
	net.Conn
	listener *Listener
	identity broker.Identity

	// These contexts are set only for connections of [Listener.Serve]. stopCtx ends when the server's shutdown begins, and workCtx ends
	// [ShutdownTimeout] later. waitCtx ends when shutdown begins or the client disconnects.
	stopCtx, workCtx, waitCtx context.Context
	cancelWaits               context.CancelFunc
	tasks                     panics.Tasks
	input                     input
	writing                   sync.Mutex // held while a frame is written

	signInTimer  *time.Timer  // closes the connection unless the client signs in within SignInTimeout; may be nil
	anonymous    atomic.Bool  // the client must sign in, and has not yet
	interrupted  atomic.Bool  // Interrupt has been called
	reported     atomic.Bool  // the reason for closing the connection has been logged, or must not be logged
	unregistered atomic.Bool  // RemoveFromListener has been called
	unanswered   atomic.Int32 // number of requests in progress: read by ReadFrame, and awaiting Frame.Release
}

// Open wraps a connection from [Listener.Accept], counts it as open and applies the limits on connections that have not signed in. The
// caller must call [Conn.Close], or [Conn.RemoveFromListener] if the caller closes raw directly.
func (l *Listener) Open(raw net.Conn) *Conn {
	name, problem := remoting.CertifiedName(remoting.WithConn(context.Background(), raw))
	c := &Conn{Conn: raw, listener: l, identity: admission.ConnectionIdentity(l.protocol.Name, AddrPort(raw.RemoteAddr()), name, problem)}
	l.open.Add(1)
	c.applySignInLimits()
	return c
}

// AddrPort returns the IP address and port of a TCP address, or 0.0.0.0:0 for any other kind of address.
func AddrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok && tcp.AddrPort().IsValid() {
		return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
	}
	return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
}

// serve runs the handler that was passed to [Listener.Serve], waits for the connection's goroutines and closes the connection.
func (c *Conn) serve(stopping, work context.Context, handle func(*Conn) error) {
	defer c.Close()
	if c.LacksTLS() {
		c.Abort(errPlainText)
		return
	}
	c.stopCtx, c.workCtx = stopping, work
	c.waitCtx, c.cancelWaits = context.WithCancel(stopping)
	defer context.AfterFunc(stopping, func() { c.SetReadDeadline(time.Now()) })()
	defer context.AfterFunc(work, c.Interrupt)()
	c.runAndAbortOnError(func() error { return handle(c) })
	c.cancelContextAndAbort(nil)
	c.tasks.Wait()
}

// runAndAbortOnError calls f, and ends the connection if f fails or panics.
func (c *Conn) runAndAbortOnError(f func() error) {
	defer func() {
		if c.listener.ReportPanic(recover()) {
			c.cancelContextAndAbort(nil)
		}
	}()
	if err := f(); err != nil {
		c.cancelContextAndAbort(err)
	}
}

// cancelContextAndAbort cancels the context of [Conn.ContextUntilDisconnect], and passes cause, which may be nil, to [Conn.Abort].
func (c *Conn) cancelContextAndAbort(cause error) {
	c.cancelWaits()
	c.Abort(cause)
	c.reported.Store(true) // Abort makes pending reads and writes fail; do not log those failures as timeouts
}

// Go calls f in a new goroutine. An error or a panic of f ends the connection. [Listener.Serve] waits for f before it closes the
// connection.
func (c *Conn) Go(f func() error) { c.tasks.Go(c.listener.Log, func() { c.runAndAbortOnError(f) }) }

// ContextUntilDisconnect returns the context for blocking waits, such as long polls. The context ends when the client disconnects or
// shutdown begins.
func (c *Conn) ContextUntilDisconnect() context.Context { return c.waitCtx }

// Identity returns the client's identity as given by its address and TLS certificate, without any later sign-in.
func (c *Conn) Identity() broker.Identity { return c.identity }

// LacksTLS reports whether the connection is in plain text although the setting tls-mode requires TLS.
func (c *Conn) LacksTLS() bool { return c.listener.RequireTLS && !remoting.Encrypted(c.Conn) }

// NodeAddrs maps the ID of each node to the host:port at which this client can reach that node with the connection's protocol.
func (c *Conn) NodeAddrs() map[uint64]string {
	return c.listener.Endpoints(c.listener.protocol.Name, AddrPort(c.LocalAddr()))
}

// Read implements [net.Conn]. After [Conn.Interrupt], Read always fails, even if a library such as net/http has cleared the read deadline
// that Interrupt set.
func (c *Conn) Read(b []byte) (int, error) {
	if c.interrupted.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(b)
}

// Interrupt makes all reads and writes fail, and implements [memory.Peer]. Unlike Close, Interrupt never blocks on a TLS write.
func (c *Conn) Interrupt() {
	c.interrupted.Store(true)
	c.SetDeadline(time.Now())
}

// RemoveFromListener removes the connection from the listener's counts and stops its sign-in timer, without closing the socket. Repeated
// calls do nothing.
func (c *Conn) RemoveFromListener() {
	if !c.unregistered.Swap(true) {
		c.MarkSignedIn()
		c.listener.users.Delete(c)
		c.listener.open.Add(-1)
	}
}

// Close calls [Conn.RemoveFromListener], and closes the socket.
func (c *Conn) Close() error {
	c.RemoveFromListener()
	return c.Conn.Close()
}
