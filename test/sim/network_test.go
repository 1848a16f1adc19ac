package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	window     = 256 << 10              // unread bytes at which a writer waits
	retransmit = 200 * time.Millisecond // TCP's first timeout
	keepAlive  = 150 * time.Second      // until TCP finds that a machine is gone
)

// link is the way from one machine to another.
type link struct {
	cut, lossy, slow, echoing int  // how many faults make it so
	wasCut                    bool // in this episode: TCP may take long to retransmit
	distance                  time.Duration
}

func (w *world) link(from, to *machine) *link {
	key := [2]netip.Addr{from.ip, to.ip}
	if w.links[key] == nil {
		w.links[key] = new(link)
	}
	return w.links[key]
}

func (w *world) latency(l *link) time.Duration {
	d := l.distance + w.between(100*time.Microsecond, 2*time.Millisecond)
	if l.slow > 0 {
		d += w.between(0, 400*time.Millisecond)
	}
	for wait := retransmit; l.lossy > 0 && w.oneIn(8); wait *= 2 {
		d += wait
	}
	return d
}

// segment is what was written at one instant, or the end of a stream. Between replicas that is a whole number of Raft's messages.
type segment struct {
	data      []byte
	end       error
	sent, due time.Time
}

// conn is one end of a TCP connection. One goroutine reads at a time.
type conn struct {
	owner    *process
	peer     *conn
	address  netip.AddrPort
	from     *link // of what it reads
	incoming []*segment
	unread   int // bytes in incoming
	taken    int // of its first segment
	wake     *time.Timer
	alarm    time.Time // for which wake is set
	waiting  bool      // for wake
	closed   bool
	broken   bool // a reset is on its way to this end
	abortive bool // Close discards what has not arrived

	readBy, writeBy time.Time

	purpose string // if traffic is counted

	last *segment // that it has written
	raft bool     // it writes Raft's messages
	old  *segment // some of those, to be sent again
}

func (p *process) newConn(port uint16, from *machine) *conn {
	c := &conn{owner: p, address: netip.AddrPortFrom(p.ip, port), from: p.w.link(from, p.machine), wake: time.NewTimer(0)}
	p.conns = append(p.conns, c)
	return c
}

func passed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func netError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

func (c *conn) Read(b []byte) (int, error) {
	for {
		switch c.owner.awaitThaw(); {
		case c.closed:
			return 0, netError("read", net.ErrClosed)
		case passed(c.readBy):
			return 0, netError("read", os.ErrDeadlineExceeded)
		case len(c.incoming) == 0 || !passed(c.incoming[0].due):
			c.waiting = true
			c.schedule()
			<-c.wake.C
			c.waiting, c.alarm = false, time.Time{}
		case c.from.cut > 0:
			s := c.incoming[0]
			s.due = time.Now().Add(min(retransmit+time.Since(s.sent), 15*time.Second))
		case c.incoming[0].end != nil:
			return 0, c.incoming[0].end
		default:
			n := copy(b, c.incoming[0].data[c.taken:])
			if c.taken += n; c.taken == len(c.incoming[0].data) {
				c.incoming, c.unread, c.taken = c.incoming[1:], c.unread-c.taken, 0
			}
			return n, nil
		}
	}
}

// schedule wakes the reader when it has something to do.
func (c *conn) schedule() {
	at := c.readBy
	if c.closed {
		at = time.Now()
	} else if len(c.incoming) > 0 && (at.IsZero() || c.incoming[0].due.Before(at)) {
		at = c.incoming[0].due
	}
	if c.waiting && !at.IsZero() && !at.Equal(c.alarm) {
		c.alarm = at
		c.wake.Reset(time.Until(at))
	}
}

// expect puts a segment on its way to this end.
func (c *conn) expect(data []byte, end error) *segment {
	s := &segment{data: data, end: end, sent: time.Now(), due: time.Now().Add(c.owner.w.latency(c.from))}
	c.incoming, c.unread = append(c.incoming, s), c.unread+len(data)
	c.schedule()
	return s
}

func (c *conn) reset() {
	if !c.broken {
		c.broken = true
		c.expect(nil, netError("read", syscall.ECONNRESET))
	}
}

func (c *conn) Write(b []byte) (int, error) {
	for len(b) > 0 {
		c.owner.awaitThaw()
		if c.peer.closed && !c.peer.owner.off && c.peer.owner.frozen == 0 && c.peer.from.cut == 0 {
			c.reset()
		}
		switch {
		case c.closed:
			return 0, netError("write", net.ErrClosed)
		case passed(c.writeBy):
			return 0, netError("write", os.ErrDeadlineExceeded)
		case c.broken && c.from.cut == 0 && passed(c.incoming[len(c.incoming)-1].due):
			return 0, netError("write", syscall.EPIPE)
		case c.last != nil && c.last.sent.Equal(time.Now()):
			c.last.data = append(c.last.data, b...)
			c.count(b)
			if !c.last.due.IsZero() {
				c.peer.unread += len(b)
			}
			return c.owner.w.digest.Write(b)
		case c.peer.unread >= window:
			sleep(10 * time.Millisecond)
		default:
			c.last = c.nextSegment()
		}
	}
	return 0, nil
}

// nextSegment begins a segment. TCP turns lost packets into delay and resets, and hides doubled ones, so Raft's messages are also lost and doubled above it.
func (c *conn) nextSegment() *segment {
	w, l := c.owner.w, c.peer.from
	w.digest.Write(binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano())))
	if c.raft && w.oneIn(10) {
		c.old = c.last
	}
	c.raft = c.raft || c.last != nil && bytes.Contains(c.last.data, []byte(`"purpose":"raft`))
	switch {
	case l.lossy > 0 && w.oneIn(60):
		w.Effects["connections reset"]++
		c.reset()
		c.peer.reset()
	case l.lossy > 0 && c.raft && w.oneIn(8):
		w.Effects["Raft messages lost"]++
		return &segment{sent: time.Now()}
	case l.echoing > 0 && c.old != nil && w.oneIn(3):
		w.Effects["Raft messages doubled"]++
		c.peer.expect(c.old.data, nil)
	}
	return c.peer.expect(nil, nil)
}

func (c *conn) CloseWrite() error {
	switch {
	case c.closed:
	case c.owner.frozen > 0: // timers run on, but a frozen process sends nothing
		go func() { c.owner.awaitThaw(); c.peer.expect(nil, io.EOF) }()
	default:
		c.peer.expect(nil, io.EOF)
	}
	return nil
}

func (c *conn) Close() error {
	switch {
	case c.owner.off:
		time.AfterFunc(keepAlive, c.peer.reset)
	case c.abortive && !c.peer.broken:
		c.peer.incoming, c.peer.unread, c.peer.taken = nil, 0, 0
		c.peer.reset()
	default:
		c.CloseWrite()
	}
	c.closed = true
	c.schedule()
	c.owner.conns = slices.DeleteFunc(c.owner.conns, func(o *conn) bool { return o == c })
	return nil
}

func (c *conn) SetLinger(seconds int) error        { c.abortive = seconds == 0; return nil }
func (c *conn) LocalAddr() net.Addr                { return net.TCPAddrFromAddrPort(c.address) }
func (c *conn) RemoteAddr() net.Addr               { return c.peer.LocalAddr() }
func (c *conn) SetDeadline(t time.Time) error      { c.writeBy = t; return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { c.writeBy = t; return nil }
func (c *conn) SetReadDeadline(t time.Time) error  { c.readBy = t; c.schedule(); return nil }

// listener is an open port. One goroutine accepts at a time.
type listener struct {
	owner    *process
	address  netip.AddrPort
	backlog  []*conn
	deadline time.Time
	wake     *time.Timer
	closed   bool
}

func (p *process) listen(_, address string) (net.Listener, error) {
	port := netip.MustParseAddrPort(address).Port()
	if port == 0 {
		port = p.freePort()
	}
	if l := p.ports[port]; l != nil && !l.closed {
		return nil, netError("listen", syscall.EADDRINUSE)
	}
	p.ports[port] = &listener{owner: p, address: netip.AddrPortFrom(p.ip, port), wake: time.NewTimer(0)}
	return p.ports[port], nil
}

func (m *machine) freePort() uint16 {
	m.port++
	return m.port | 1<<15
}

func (l *listener) Accept() (net.Conn, error) {
	for ; ; <-l.wake.C {
		switch l.owner.awaitThaw(); {
		case l.closed:
			return nil, netError("accept", net.ErrClosed)
		case passed(l.deadline):
			return nil, netError("accept", os.ErrDeadlineExceeded)
		case len(l.backlog) > 0:
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		case !l.deadline.IsZero():
			l.wake.Reset(time.Until(l.deadline))
		}
	}
}

func (l *listener) Close() error {
	for _, c := range l.backlog {
		c.Close()
	}
	l.closed = true
	l.wake.Reset(0)
	return nil
}

func (l *listener) Addr() net.Addr                { return net.TCPAddrFromAddrPort(l.address) }
func (l *listener) SetDeadline(t time.Time) error { l.deadline = t; l.wake.Reset(0); return nil }

func (p *process) dial(ctx context.Context, _, address string) (net.Conn, error) {
	at, _ := netip.ParseAddrPort(address)
	w, to := p.w, p.w.machines[at.Addr()]
	if to == nil {
		return nil, netError("dial", syscall.EHOSTUNREACH)
	}
	out, back := w.link(p.machine, to), w.link(to, p.machine)
	for wait := w.latency(out) + w.latency(back); ; wait = time.Second {
		select {
		case <-ctx.Done():
			return nil, netError("dial", ctx.Err())
		case <-time.After(wait):
		}
		p.awaitThaw()
		if out.cut+back.cut == 0 && !to.off {
			break
		}
	}
	if p.dead() || to.running == nil || to.running.ports[at.Port()] == nil || to.running.ports[at.Port()].closed {
		return nil, netError("dial", syscall.ECONNREFUSED)
	}
	ours, theirs, l := p.newConn(p.freePort(), to), to.running.newConn(at.Port(), p.machine), to.running.ports[at.Port()]
	ours.peer, theirs.peer, l.backlog = theirs, ours, append(l.backlog, theirs)
	l.wake.Reset(0)
	return ours, nil
}
