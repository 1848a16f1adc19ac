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

// A send is in doubt from when a leader is left that has not answered it, until a later one does. That one searches its log before it serves the
// connection, and stores only what it has not found. No refusal is made up for such a send: it would say that nothing was stored.

// doubts is what a proxy keeps for that.
type doubts struct {
	told  told
	until uint64 // the last term that may have stored a send in doubt

	// If this node is the later leader:
	asked   uint64           // the term for which it searches, or has
	earlier *sending.Earlier // what it has found; nil before
}

// isSend says whether it is a send whose client waits for the outcome.
func (r *pending) isSend() bool { return codes.Has(r.code, codes.PlainSend) && !r.oneWay }

// bound is that of a request that is passed on now.
func (p *proxy) bound() bound {
	return bound{p.to.Term, message.Position(p.w.node.mark.Load()), p.told.newest}
}

// stored notes the positions in an answer for the client.
func (p *proxy) stored(positions []message.Position) {
	t := &p.told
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

// appendPositions appends those in the field msgId of a send's answer.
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

// takeBack puts a request into the queue again that the leader may have served.
func (p *proxy) takeBack(r *pending) {
	if r.isSend() {
		r.inDoubt, p.until = true, p.to.Term
	}
	p.enqueue(r)
}

// inquiry is the first sends in a proxy's queue, which are in doubt.
type inquiry struct {
	sends int
	doubt sending.Doubt
}

// inquiry is that of the queue; nil if no send is in doubt. It is not ok if no search can settle them.
func (p *proxy) inquiry() (in *inquiry, ok bool) {
	all, last := bound{math.MaxUint64, math.MaxInt64, math.MaxInt64}, -1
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
	in.doubt, ok = p.told.doubt(all)
	return in, ok
}

// approach attaches the proxy to a leader, unless sends are in doubt that this one cannot settle, or not yet.
func (p *proxy) approach(leader broker.Leader) {
	if leader.Term <= p.until || leader.Here && leader.Term == p.asked && p.earlier == nil { // it may still be storing them, or searches
		return
	}
	switch in, ok := p.inquiry(); {
	case !ok:
		p.giveUp(errFateUnknown)
	case in == nil:
		if leader.Term != p.to.Term { // the term tells old records from new ones
			p.told = told{}
		}
		p.attach(leader, nil)
	case !leader.Here:
		if leader.Term != p.to.Term {
			p.holdAnew()
		}
		p.attach(leader, in)
	case p.asked != leader.Term:
		p.holdAnew()
		p.search(leader.Term, in.doubt)
	default:
		p.attach(leader, in)
	}
}

// holdAnew gives a leader that has appeared the whole time, which the election has used up in part.
func (p *proxy) holdAnew() {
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
		ctx, cancel := context.WithTimeout(n.ctx, n.hold)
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
