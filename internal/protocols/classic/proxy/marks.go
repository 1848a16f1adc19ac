package proxy

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/message"
)

// A mark is a position up to which the log is committed: what is sent afterwards lies behind it. It bounds the search for sends in doubt. The leader tells
// marks over one stream for each door, so they are fresh for idle connections too, and on a node whose replica is behind or missing.

// markPeriod is how often there is a new mark while the log grows.
const markPeriod = 100 * time.Millisecond

// keepMark keeps the door's mark fresh, until it is closed. own says that its broker is a replica of its shard.
func (n *Node) keepMark(own bool) {
	for {
		leader, moved := n.opts.Leader(), n.b.Shard().Progressed()
		if own && (leader.Here || int64(n.b.Shard().Applied()) > n.mark.Load()) {
			n.mark.Store(int64(n.b.Shard().Applied()))
		}
		switch {
		case leader.Here:
			n.settles.Store(leader.Term)
		case leader.ID != 0:
			n.hearMarks(leader, own)
		}
		select {
		case <-leader.Changed:
			continue
		case <-time.After(markPeriod):
		case <-n.ctx.Done():
			return
		}
		if leader.Here && own {
			select {
			case <-leader.Changed:
			case <-moved:
			case <-n.ctx.Done():
				return
			}
		}
	}
}

// hearMarks takes the marks of a leader until it is silent or replaced.
func (n *Node) hearMarks(leader broker.Leader, own bool) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	n.running.Go(func() {
		select {
		case <-leader.Changed:
			cancel()
		case <-ctx.Done():
		}
	})
	silent := time.AfterFunc(n.hold, cancel)
	defer silent.Stop()
	conn, err := n.greet(ctx, leader.ID, greeting{Term: leader.Term, Marks: true, Replica: own})
	if err != nil {
		return
	}
	n.settles.Store(leader.Term)
	if own {
		silent.Stop()
		n.running.Go(func() {
			defer cancel()
			n.awaitOverdueMark(ctx, n.b.Shard())
		})
	}
	for mark := make([]byte, 8); ; {
		if _, err := io.ReadFull(conn, mark); err != nil {
			return
		}
		n.mark.Store(int64(binary.BigEndian.Uint64(mark)))
		if !own {
			silent.Reset(n.hold)
		}
	}
}

// progress is the part of a shard that tells how far its log is applied.
type progress interface {
	Progressed() <-chan struct{}
	Applied() message.Position
}

// awaitOverdueMark returns when the mark has stayed behind the replica's log for the hold time, or ctx ends. An idle log needs no timer.
func (n *Node) awaitOverdueMark(ctx context.Context, log progress) {
	for {
		moved := log.Progressed()
		if applied := int64(log.Applied()); applied > n.mark.Load() {
			if !period.Sleep(ctx, n.hold) || applied > n.mark.Load() {
				return
			}
			continue
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}

// tellMarks serves hearMarks of another node while this one leads in a term.
func (n *Node) tellMarks(conn net.Conn, g *greeting, log progress, who func() broker.Leader) {
	defer conn.Close()
	defer context.AfterFunc(n.ctx, func() { conn.Close() })()
	keepalive := n.hold / 2 // the other node gives a silent leader up after hold
	if g.Replica {
		keepalive = time.Minute // only to notice a closed stream
	}
	mark := make([]byte, 8)
	for leader := who(); leader.Here && leader.Term == g.Term; leader = who() { // a leader that steps down keeps its term
		moved := log.Progressed()
		binary.BigEndian.PutUint64(mark, uint64(log.Applied()))
		conn.SetWriteDeadline(time.Now().Add(n.hold))
		if _, err := conn.Write(mark); err != nil {
			return
		}
		select {
		case <-moved:
			select {
			case <-time.After(markPeriod):
			case <-n.ctx.Done():
				return
			}
		case <-period.After(keepalive):
		case <-leader.Changed:
		case <-n.ctx.Done():
			return
		}
	}
}

// bound is what was known when a request was passed on: see [sending.Doubt].
type bound struct {
	term        uint64
	from, after message.Position
}

// with is the bound of two requests together.
func (b bound) with(o bound) bound {
	return bound{min(b.term, o.term), min(b.from, o.from), min(b.after, o.after)}
}

// told is the positions in the answers to a connection's sends, as far as an unanswered send may have its record before them.
type told struct {
	positions []message.Position
	newest    message.Position
	forgotten message.Position // up to which positions may be missing
	limit     int              // of positions, at which they are thinned out
}

// A connection keeps between minTold positions and twice maxTold. More would take a send that is overtaken for seconds, which is then not held.
const minTold, maxTold = 64, 1 << 18

func (t *told) add(positions []message.Position) {
	for _, at := range positions {
		t.positions, t.newest = append(t.positions, at), max(t.newest, at)
	}
}

// forget drops the positions up to one. It is due again after more answers than the caller has looked at requests.
func (t *told) forget(upTo message.Position, requests int) {
	kept := t.positions[:0]
	for _, at := range t.positions {
		if at > upTo {
			kept = append(kept, at)
		}
	}
	if len(kept) > maxTold {
		kept, upTo = nil, t.newest
	}
	t.positions, t.forgotten, t.limit = kept, max(t.forgotten, upTo), len(kept)+min(len(kept)+requests, maxTold-minTold)+minTold
	if cap(kept) > 4*t.limit {
		t.positions = append([]message.Position(nil), kept...)
	}
}

// doubt is that of sends within a bound. It is not ok if records of answered sends could be taken for theirs.
func (t *told) doubt(b bound) (d sending.Doubt, ok bool) {
	d = sending.Doubt{Term: b.term, From: b.from, After: b.after}
	for _, at := range t.positions {
		if at > b.after {
			d.Told = append(d.Told, at)
		}
	}
	return d, b.after >= t.forgotten
}
