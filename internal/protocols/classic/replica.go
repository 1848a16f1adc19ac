package classic

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// defaultHold is longer than an election, and shorter than the 3 s that clients wait.
const defaultHold = 2 * time.Second

// replica is what the door of one of several nodes has besides.
type replica struct {
	hold    time.Duration
	memory  *memory.Budget // counts the requests that all proxies keep
	running sync.WaitGroup

	mark    atomic.Int64  // the newest
	settles atomic.Uint64 // the last term whose leader is known to settle sends in doubt; older releases do not

	mu      sync.Mutex // guards proxies
	proxies map[*proxy]struct{}
}

// follow has all connections follow each change of leaders, until the door is closed.
func (d *Door) follow() {
	for r := d.replica; ; {
		changed := d.opts.Leader().Changed
		r.mu.Lock()
		for p := range r.proxies {
			p.soon()
		}
		r.mu.Unlock()
		select {
		case <-changed:
		case <-d.ctx.Done():
			return
		}
	}
}

// replicaWorker is the worker of such a door. The Attachment of its sessions is a *proxy for a client, a *guest for another node.
type replicaWorker struct {
	*worker
	left []*conn // whose leadership is over; the broker is told when the views are given back
	kept int     // bytes that are not in replica.bytes yet: an atomic addition for each request would wait for its copy to reach the memory
}

// guest is a client whose requests another node passes on. They are served in one term only: none is stored behind one that was refused.
type guest struct {
	term     uint64
	conn     *conn
	identity *broker.Identity // see greeting
	beat     *broker.Identity // see greeting; until the first request

	entry   netip.AddrPort // by which the client has reached the other node
	revokes bool           // see greeting

	inDoubt int              // so many of its next sends
	earlier *sending.Earlier // for them
}

// Serve implements remoting.Worker.
func (w *replicaWorker) Serve(s *remoting.Session, c *protocol.Command) {
	if s.Attachment == nil {
		s.Attachment = w.newProxy(s)
	}
	if p, client := s.Attachment.(*proxy); client && w.screens() && !w.screen(s, c, &p.signIn) {
		return
	}
	if isLargeBeat(c) {
		w.serveLargeBeat(s, c, w.serve)
	} else if !w.loop.Crowded(true) || !w.pauses(s, c) {
		w.serve(s, c)
	}
}

func (w *replicaWorker) serve(s *remoting.Session, c *protocol.Command) {
	switch a := s.Attachment.(type) {
	case *proxy:
		a.serve(c)
	case *guest:
		if a.conn == nil {
			a.conn = w.newConn(s)
			a.conn.caller.Relay = a.relay(s)
			if a.identity != nil {
				a.conn.caller.Identity = *a.identity
			}
		}
		beat := a.beat
		switch a.beat = nil; {
		case a.term != w.loop.Term():
			a.conn.Refused(a.conn.reply(c, 0), refusal.ErrFollower)
		case abandoned(s, c.Code, c.IsOneway()):
			a.conn.refuse(c, refusal.ErrAbandoned)
		case a.inDoubt > 0 && hasFlag(c.Code, plainSend) && !c.IsOneway():
			w.sendAgain(a.conn, c, a.earlier)
			if a.inDoubt--; a.inDoubt == 0 {
				a.earlier = nil
			}
		case beat != nil && c.Code == protocol.ReqHeartBeat:
			a.conn.actAs(beat)
			w.handle(a.conn, c)
		default:
			w.dispatch(a.conn, c)
		}
	}
}

// Flush implements remoting.Worker.
func (w *replicaWorker) Flush() {
	w.disconnect()
	w.worker.Flush()
	w.countKept()
}

func (w *replicaWorker) countKept() {
	if w.kept != 0 {
		w.d.replica.memory.CountCopies(int64(w.kept))
		w.kept = 0
	}
}

func (w *replicaWorker) disconnect() {
	for _, c := range w.left {
		w.loop.Forget(c)
		w.d.b.Disconnect(&c.caller)
	}
	w.left = nil
}

// Closed implements remoting.Worker.
func (w *replicaWorker) Closed(s *remoting.Session) {
	w.worker.Closed(s)
	switch a := s.Attachment.(type) {
	case *proxy:
		a.close()
	case *guest:
		if a.conn != nil {
			w.left = append(w.left, a.conn)
		}
	}
	w.disconnect()
	w.countKept()
}
