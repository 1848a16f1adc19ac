package metaqtest

import (
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"time"
)

// gate owns the listening port, and keeps it open across server restarts so that no other process takes it. Connections are reset while no
// server runs.
type gate struct {
	ln     net.Listener
	faults *faults
	done   chan struct{} // nothing is accepted any more

	mu             sync.Mutex      // guards the following
	serverListener *serverListener // of the server that runs; nil when none does
	refuses        bool
	wires          map[*wire]struct{}
	silent         bool        // its machine has vanished
	keptOpen       []io.Closer // the connections that stay open meanwhile
}

// anyPort is a free one on loopback.
const anyPort = "127.0.0.1:0"

func openGate(address string, f *faults) (*gate, error) {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("take a port: %w", err)
	}
	g := &gate{ln: ln, faults: f, done: make(chan struct{}), wires: map[*wire]struct{}{}}
	go g.accept()
	return g, nil
}

func (g *gate) accept() {
	defer close(g.done)
	for {
		conn, err := g.ln.Accept()
		if err != nil {
			return // closed: what else can happen to a port of loopback would show in the test
		}
		w := &wire{Conn: conn, gate: g, held: map[int32]*Fault{}}
		g.mu.Lock()
		g.keepOpen(w)
		d := g.serverListener
		if d == nil || g.refuses {
			d = nil
		} else {
			g.wires[w] = struct{}{}
		}
		g.mu.Unlock()
		if d == nil || !d.pass(w) {
			w.reset()
		}
	}
}

func (g *gate) close() {
	g.ln.Close()
	<-g.done
	g.silence(false)
}

// silence keeps connections open for their clients, whatever is done to them on this side; or ends that.
func (g *gate) silence(silent bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.keptOpen {
		c.Close()
	}
	g.silent, g.keptOpen = silent, nil
	for w := range g.wires {
		g.keepOpen(w)
	}
}

// keepOpen duplicates a connection's descriptor while the gate is silent, so that closing the connection tells the client nothing.
// REQUIRES: mu is held.
func (g *gate) keepOpen(w *wire) {
	if tcp, ok := w.Conn.(*net.TCPConn); ok && g.silent {
		if f, err := tcp.File(); err == nil { // else it is closed already
			g.keptOpen = append(g.keptOpen, f)
		}
	}
}

// open returns the listener of a new server.
func (g *gate) open() *serverListener {
	d := &serverListener{gate: g, conns: make(chan net.Conn), closed: make(chan struct{}), deadline: time.NewTimer(math.MaxInt64)}
	g.mu.Lock()
	g.serverListener = d
	g.mu.Unlock()
	return d
}

// cut resets all connections and lets no new ones in, until the gate is opened again. Nothing is sent any more when it returns.
func (g *gate) cut() {
	g.mu.Lock()
	g.serverListener = nil
	g.mu.Unlock()
	g.drop()
}

// drop resets all connections.
func (g *gate) drop() {
	g.mu.Lock()
	wires := g.wires
	g.wires = map[*wire]struct{}{}
	g.mu.Unlock()
	for w := range wires {
		w.reset()
	}
}

// serverListener is the net.Listener through which one run of the server accepts the gate's connections.
type serverListener struct {
	gate     *gate
	conns    chan net.Conn
	once     sync.Once
	closed   chan struct{}
	deadline *time.Timer
}

// pass hands a connection to the server. It returns false if the server has closed the listener.
func (d *serverListener) pass(c net.Conn) bool {
	select {
	case d.conns <- c:
		return true
	case <-d.closed:
		return false
	}
}

// Accept implements net.Listener.
func (d *serverListener) Accept() (net.Conn, error) {
	select {
	case c := <-d.conns:
		return c, nil
	case <-d.closed:
		return nil, net.ErrClosed
	case <-d.deadline.C:
		return nil, os.ErrDeadlineExceeded
	}
}

// SetDeadline ends one Accept at a time; the zero time means never.
func (d *serverListener) SetDeadline(t time.Time) error {
	d.deadline.Stop()
	if !t.IsZero() {
		d.deadline.Reset(time.Until(t))
	}
	return nil
}

// Close implements net.Listener.
func (d *serverListener) Close() error {
	d.once.Do(func() {
		close(d.closed)
		d.gate.mu.Lock()
		defer d.gate.mu.Unlock()
		if d.gate.serverListener == d {
			d.gate.serverListener = nil
		}
	})
	return nil
}

// Addr implements net.Listener.
func (d *serverListener) Addr() net.Addr { return d.gate.ln.Addr() }
