package proxy

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"math"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// A send is in doubt from the time the proxy leaves a leader that has not answered the send, until a later leader answers it. The later
// leader searches its log before it serves the connection, and stores only what it has not found. The proxy never refuses such a send
// itself, because a refusal would say that nothing was stored.

// doubts is a proxy's state for settling sends in doubt.
type doubts struct {
	ackedPositions ackedPositions
	until          uint64 // the last term that may have stored a send in doubt

	// If this node is the later leader:
	asked   uint64           // the term for which the local search runs or has run
	earlier *sending.Earlier // the result of the search; nil until it is complete
}

// isSend reports whether the request is a send whose client waits for the outcome.
func (r *pending) isSend() bool { return codes.Has(r.code, codes.PlainSend) && !r.oneWay }

// bound returns the search bound for a request that is forwarded now.
func (p *proxy) bound() searchBound {
	return searchBound{p.to.Term, message.Position(p.w.node.watermark.Load()), p.ackedPositions.newest}
}

// stored records the log positions that an answer reports to the client.
func (p *proxy) stored(positions []message.Position) {
	t := &p.ackedPositions
	t.add(positions)
	if len(t.positions) <= t.limit {
		return
	}
	oldest, requests := t.newest, len(p.queue)
	for r := range p.sent.all {
		requests++
		if r.isSend() {
			oldest = min(oldest, r.bound.after)
		}
	}
	for _, r := range p.queue {
		if r.inDoubt {
			oldest = min(oldest, r.bound.after)
		}
	}
	t.forget(oldest, requests)
}

// appendPositions appends the log positions in the msgId field of a send's answer.
func appendPositions(dst []message.Position, ids []byte) []message.Position {
	var at [8]byte
	for id := range bytes.SplitSeq(ids, []byte{','}) {
		if len(id) < 2*len(at) {
			continue
		}
		if _, err := hex.Decode(at[:], id[len(id)-2*len(at):]); err == nil {
			dst = append(dst, message.Position(binary.BigEndian.Uint64(at[:])))
		}
	}
	return dst
}

// requeue requeues a request that the old leader may have served. A send is then in doubt.
func (p *proxy) requeue(r *pending) {
	if r.isSend() {
		r.inDoubt, p.until = true, p.to.Term
	}
	p.enqueue(r)
}

// inquiry describes the sends in doubt at the front of a proxy's queue, for the new leader to settle.
type inquiry struct {
	sends int
	doubt sending.Doubt
}

// inquiry returns the inquiry for the queue, or nil if no send is in doubt. ok is false if no search can settle the sends.
func (p *proxy) inquiry() (in *inquiry, ok bool) {
	all, last := searchBound{math.MaxUint64, math.MaxInt64, math.MaxInt64}, -1
	for i, r := range p.queue {
		if r.inDoubt {
			all, last = all.with(r.bound), i
		}
	}
	if last < 0 {
		return nil, true
	}
	in = new(inquiry)
	for _, r := range p.queue[:last+1] {
		if r.isSend() { // also one that was refused: the leader is told only their number
			r.inDoubt, r.bound = true, all
			in.sends++
		}
	}
	in.doubt, ok = p.ackedPositions.doubt(all)
	return in, ok
}

// approach attaches the proxy to a leader, unless there are sends in doubt that the leader cannot settle, or cannot settle yet.
func (p *proxy) approach(leader broker.Leader) {
	if leader.Term <= p.until || leader.Here && leader.Term == p.asked && p.earlier == nil { // that leader may still be storing the sends, or is searching for them
		return
	}
	switch in, ok := p.inquiry(); {
	case !ok:
		p.giveUp(errFateUnknown)
	case in == nil:
		if leader.Term != p.to.Term { // the term tells old records from new ones
			p.ackedPositions = ackedPositions{}
		}
		p.attach(leader, nil)
	case !leader.Here:
		if leader.Term != p.to.Term {
			p.restartLeaderWait()
		}
		p.attach(leader, in)
	case p.asked != leader.Term:
		p.restartLeaderWait()
		p.search(leader.Term, in.doubt)
	default:
		p.attach(leader, in)
	}
}

// restartLeaderWait restarts the timeout of all queued requests for a new leader, because the election has used up part of the time.
func (p *proxy) restartLeaderWait() {
	now := time.Now()
	for _, r := range p.queue {
		r.since = now
	}
}

// search has this node's broker look for the sends in doubt, in the background.
func (p *proxy) search(term uint64, doubt sending.Doubt) {
	n := p.w.node
	p.asked, p.earlier = term, nil
	n.running.Go(func() {
		ctx, cancel := context.WithTimeout(n.ctx, n.leaderWait)
		defer cancel()
		earlier, err := n.b.Earlier(ctx, term, p.s.Remote(), doubt)
		if err != nil { // they wait for another leader, or their time
			n.log.Debug("the fate of a client's sends is not known", "client", p.s.Remote(), "error", err)
			return
		}
		p.s.Run(func() {
			if !p.closed && p.asked == term {
				p.earlier = earlier
				p.advance()
			}
		})
	})
}

// sendAgain gives a send in doubt to the broker of this node.
func sendAgain(s *remoting.Session, conn Conn, c *protocol.Command, earlier *sending.Earlier) {
	if conn.SendAgain(c, earlier) != nil {
		s.Close(errFateUnknown) // a refusal would say that the send is not stored
	}
}
