package proxy

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A node that reaches no leader serves two requests for available topics by itself: it spools their sends, and answers for their routes.

// serveCutOff takes those requests out of the queue as soon as waiting for a leader is of no use.
func (p *proxy) serveCutOff() {
	n := p.w.node
	if n.opts.Spool == nil || !n.opts.Spool.CutOff(n.opts.Shard) {
		return
	}
	from := len(p.queue)
	for from > 0 && !p.queue[from-1].needsLeader {
		from--
	}
	p.queue = p.queue[:from+len(slices.DeleteFunc(p.queue[from:], p.serveAlone))]
}

// serveAlone serves a request that no leader has, if it can.
func (p *proxy) serveAlone(r *pending) (served bool) {
	switch {
	case p.w.node.opts.Spool == nil, r.needsLeader, r.inDoubt:
	case codes.Has(r.code, codes.PlainSend):
		served = p.spool(r)
	case r.code == protocol.ReqGetRouteinfoByTopic:
		served = p.answerRoute(r)
	}
	r.needsLeader = !served
	return served
}

// spool gives a send to the node's spool if its topic is available.
func (p *proxy) spool(r *pending) bool {
	w, c, request := p.w, decoded(r.frame), new(sending.Request)
	var header protocol.SendMessageRequest
	if header.Decode(&c.Ext) != nil || !w.loop.Available(header.Topic, w.node.opts.Shard) {
		return false
	}
	conn := p.direct()
	sender := conn.DecodeSend(request, c, p.signIn.Token)
	if sender == nil {
		p.account(-r.size())
		return true
	}
	request.Properties, request.Queues = bytes.Clone(request.Properties), slices.Clone(request.Queues)
	p.spooling++
	w.node.opts.Spool.Keep(w.node.opts.Shard, sender, request, func(sent *sending.Sent, err error) {
		p.s.Run(func() {
			p.spooling--
			p.account(-r.size())
			switch {
			case p.closed:
			case refusal.OutcomeUnknown(err) && !c.IsOneway():
				p.giveUp(errFateUnknown)
			default:
				conn.AnswerSpooled(c, sent, err)
			}
		})
	})
	return true
}

// answerRoute answers for an available topic from this node's replica. The route names this node for each shard whose leader it does not know.
func (p *proxy) answerRoute(r *pending) bool {
	w, c := p.w, decoded(r.frame)
	if w.node.opts.RefreshRoute == nil {
		return false
	}
	available := false
	w.loop.Unlocked(func() { available = w.node.opts.RefreshRoute(c.Ext.Text("topic")) })
	if !available {
		return false
	}
	p.direct().ServeRoute(c)
	p.account(-r.size())
	return true
}
