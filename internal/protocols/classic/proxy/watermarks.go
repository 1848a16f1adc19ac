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

// A watermark is a position up to which the log is committed, so anything sent later is stored after it. It bounds the search for sends in
// doubt. The leader sends watermarks over one stream for each shard and node, so they are also current for idle connections, and on a node
// whose replica is behind or missing.

// watermarkPeriod is the interval between watermarks while the log grows.
const watermarkPeriod = 100 * time.Millisecond

// trackWatermark keeps the node's watermark current until the node stops. own says that the local broker is a replica of the shard.
func (n *Node) trackWatermark(own bool) {
	for {
		leader, moved := n.opts.Leader(), n.b.Shard().Progressed()
		if own && (leader.Here || int64(n.b.Shard().Applied()) > n.watermark.Load()) {
			n.watermark.Store(int64(n.b.Shard().Applied()))
		}
		switch {
		case leader.Here:
			n.settles.Store(leader.Term)
		case leader.ID != 0:
			n.receiveWatermarks(leader, own)
		}
		select {
		case <-leader.Changed:
			continue
		case <-time.After(watermarkPeriod):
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

// receiveWatermarks reads the watermarks of a leader until the leader is silent or replaced.
func (n *Node) receiveWatermarks(leader broker.Leader, own bool) {
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	n.running.Go(func() {
		select {
		case <-leader.Changed:
			cancel()
		case <-ctx.Done():
		}
	})
	silent := time.AfterFunc(n.leaderWait, cancel)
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
			n.awaitOverdueWatermark(ctx, n.b.Shard())
		})
	}
	for watermark := make([]byte, 8); ; {
		if _, err := io.ReadFull(conn, watermark); err != nil {
			return
		}
		n.watermark.Store(int64(binary.BigEndian.Uint64(watermark)))
		if !own {
			silent.Reset(n.leaderWait)
		}
	}
}

// progress is the part of a shard that tells how far its log is applied.
type progress interface {
	Progressed() <-chan struct{}
	Applied() message.Position
}

// awaitOverdueWatermark returns when the watermark has stayed behind the replica's log for leaderWait, or ctx ends. An idle log needs no
// timer.
func (n *Node) awaitOverdueWatermark(ctx context.Context, log progress) {
	for {
		moved := log.Progressed()
		if applied := int64(log.Applied()); applied > n.watermark.Load() {
			if !period.Sleep(ctx, n.leaderWait) || applied > n.watermark.Load() {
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

// sendWatermarks sends watermarks to another node's receiveWatermarks, for as long as this node leads in the greeting's term.
func (n *Node) sendWatermarks(conn net.Conn, g *greeting, log progress, who func() broker.Leader) {
	defer conn.Close()
	defer context.AfterFunc(n.ctx, func() { conn.Close() })()
	keepalive := n.leaderWait / 2 // the other node gives up on a silent leader after leaderWait
	if g.Replica {
		keepalive = time.Minute // only to notice a closed stream
	}
	watermark := make([]byte, 8)
	for leader := who(); leader.Here && leader.Term == g.Term; leader = who() { // a leader that steps down keeps its term
		moved := log.Progressed()
		binary.BigEndian.PutUint64(watermark, uint64(log.Applied()))
		conn.SetWriteDeadline(time.Now().Add(n.leaderWait))
		if _, err := conn.Write(watermark); err != nil {
			return
		}
		select {
		case <-moved:
			select {
			case <-time.After(watermarkPeriod):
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

// searchBound limits the search for a send's record. It has the term and the log positions known when the send was forwarded: see
// [sending.Doubt].
type searchBound struct {
	term        uint64
	from, after message.Position
}

// with returns a bound that covers both b and o.
func (b searchBound) with(o searchBound) searchBound {
	return searchBound{min(b.term, o.term), min(b.from, o.from), min(b.after, o.after)}
}

// ackedPositions has the log positions that were acknowledged to a connection's sends, for as long as the record of an unanswered send
// may lie before them.
type ackedPositions struct {
	positions []message.Position
	newest    message.Position
	forgotten message.Position // up to which positions may be missing
	limit     int              // of positions, at which they are thinned out
}

// A connection keeps between minAcked and twice maxAcked positions. Only a send that is overtaken for seconds needs more, and it is then
// not settled.
const minAcked, maxAcked = 64, 1 << 18

func (t *ackedPositions) add(positions []message.Position) {
	for _, at := range positions {
		t.positions, t.newest = append(t.positions, at), max(t.newest, at)
	}
}

// forget drops the positions up to upTo. requests is how many requests the caller has scanned; the next cleanup is due after more answers
// than that.
func (t *ackedPositions) forget(upTo message.Position, requests int) {
	kept := t.positions[:0]
	for _, at := range t.positions {
		if at > upTo {
			kept = append(kept, at)
		}
	}
	if len(kept) > maxAcked {
		kept, upTo = nil, t.newest
	}
	t.positions, t.forgotten, t.limit = kept, max(t.forgotten, upTo), len(kept)+min(len(kept)+requests, maxAcked-minAcked)+minAcked
	if cap(kept) > 4*t.limit {
		t.positions = append([]message.Position(nil), kept...)
	}
}

// doubt describes the sends within b for the leader's search. ok is false if records of answered sends could be mistaken for theirs.
func (t *ackedPositions) doubt(b searchBound) (d sending.Doubt, ok bool) {
	d = sending.Doubt{Term: b.term, From: b.from, After: b.after}
	for _, at := range t.positions {
		if at > b.after {
			d.Told = append(d.Told, at)
		}
	}
	return d, b.after >= t.forgotten
}
