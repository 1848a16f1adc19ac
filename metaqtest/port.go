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

// reservedPort owns a listening port, and keeps it open across server restarts so that no other process takes it. New connections are reset
// while no server runs.
type reservedPort struct {
	ln     net.Listener
	faults *faultSet
	done   chan struct{} // closed when the accept loop has ended

	mu             sync.Mutex      // guards the following fields
	serverListener *serverListener // the running server's listener; nil if no server runs
	refusing       bool            // new connections are reset; see Server.RefuseConnections
	conns          map[*faultConn]struct{}
	hideCloses     bool        // a power cut is simulated: clients must not see their connections close
	keptOpen       []io.Closer // duplicated socket descriptors that keep the connections open during a simulated power cut
}

// freeLoopbackAddr is the listen address that selects a free loopback port.
const freeLoopbackAddr = "127.0.0.1:0"

func openPort(address string, f *faultSet) (*reservedPort, error) {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("reserve a port: %w", err)
	}
	p := &reservedPort{ln: ln, faults: f, done: make(chan struct{}), conns: map[*faultConn]struct{}{}}
	go p.acceptLoop()
	return p, nil
}

func (p *reservedPort) acceptLoop() {
	defer close(p.done)
	for {
		conn, err := p.ln.Accept()
		if err != nil {
			return // the listener was closed; any other error would show as a failure of the test
		}
		fc := &faultConn{Conn: conn, port: p, responseFaults: map[int32]*Fault{}}
		p.mu.Lock()
		p.keepSocketOpenInPowerCut(fc)
		l := p.serverListener
		if l == nil || p.refusing {
			l = nil
		} else {
			p.conns[fc] = struct{}{}
		}
		p.mu.Unlock()
		if l == nil || !l.passToAccept(fc) {
			fc.reset()
		}
	}
}

func (p *reservedPort) close() {
	p.ln.Close()
	<-p.done
	p.setPowerCut(false)
}

// setPowerCut starts or ends the simulation of a power cut. While silent is true, connections stay open for the clients even if the
// server closes them.
func (p *reservedPort) setPowerCut(silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.keptOpen {
		c.Close()
	}
	p.hideCloses, p.keptOpen = silent, nil
	for fc := range p.conns {
		p.keepSocketOpenInPowerCut(fc)
	}
}

// keepSocketOpenInPowerCut duplicates a connection's socket descriptor during a simulated power cut, so that the client does not notice
// when the server closes the connection. At other times it does nothing. REQUIRES: mu is held.
func (p *reservedPort) keepSocketOpenInPowerCut(fc *faultConn) {
	if tcp, ok := fc.Conn.(*net.TCPConn); ok && p.hideCloses {
		if f, err := tcp.File(); err == nil { // an error means that the connection is already closed
			p.keptOpen = append(p.keptOpen, f)
		}
	}
}

// newListener returns the listener for a newly started server, which gets all new connections.
func (p *reservedPort) newListener() *serverListener {
	l := &serverListener{port: p, conns: make(chan net.Conn), closed: make(chan struct{}), deadline: time.NewTimer(math.MaxInt64)}
	p.mu.Lock()
	p.serverListener = l
	p.mu.Unlock()
	return l
}

// disconnect resets all connections, and also new ones until newListener is called. After it returns, nothing more is sent to clients.
func (p *reservedPort) disconnect() {
	p.mu.Lock()
	p.serverListener = nil
	p.mu.Unlock()
	p.resetConns()
}

// resetConns resets all current connections.
func (p *reservedPort) resetConns() {
	p.mu.Lock()
	conns := p.conns
	p.conns = map[*faultConn]struct{}{}
	p.mu.Unlock()
	for fc := range conns {
		fc.reset()
	}
}

// serverListener is the net.Listener that the server gets at each start. It receives its connections from a reservedPort. Closing the
// listener leaves the port open for the next start.
type serverListener struct {
	port     *reservedPort
	conns    chan net.Conn
	once     sync.Once
	closed   chan struct{}
	deadline *time.Timer
}

// passToAccept passes a connection to the server's Accept. It returns false if the server has closed the listener.
func (l *serverListener) passToAccept(c net.Conn) bool {
	select {
	case l.conns <- c:
		return true
	case <-l.closed:
		return false
	}
}

// Accept implements net.Listener.
func (l *serverListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-l.deadline.C:
		return nil, os.ErrDeadlineExceeded
	}
}

// SetDeadline makes one call of Accept fail at time t. The zero time means no deadline.
func (l *serverListener) SetDeadline(t time.Time) error {
	l.deadline.Stop()
	if !t.IsZero() {
		l.deadline.Reset(time.Until(t))
	}
	return nil
}

// Close implements net.Listener.
func (l *serverListener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.port.mu.Lock()
		defer l.port.mu.Unlock()
		if l.port.serverListener == l {
			l.port.serverListener = nil
		}
	})
	return nil
}

// Addr implements net.Listener.
func (l *serverListener) Addr() net.Addr { return l.port.ln.Addr() }
