package classic

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// A node that reaches no leader serves two requests for available topics by itself: it spools their sends, and answers for their routes.

// serveCutOff takes those requests out of the queue as soon as waiting for a leader is of no use.
func (p *proxy) serveCutOff() {
	d := p.w.d
	if d.opts.Spool == nil || !d.opts.Spool.CutOff(d.opts.Shard) {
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
	case p.w.d.opts.Spool == nil, r.needsLeader, r.inDoubt:
	case hasFlag(r.code, plainSend):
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
	if w.send.Decode(&c.Ext) != nil || !w.loop.Available(w.send.Topic, w.d.opts.Shard) {
		return false
	}
	conn := w.newConn(p.s)
	conn.token = p.signIn.token
	if err := w.identify(conn, c); err != nil {
		p.refuse(r, err)
		return true
	}
	if !w.decodeSend(request, conn, c) {
		p.account(-r.size())
		return true
	}
	request.Properties, request.Queues = bytes.Clone(request.Properties), slices.Clone(request.Queues)
	p.spooling++
	w.d.opts.Spool.Keep(w.d.opts.Shard, conn.who, request, func(sent *sending.Sent, err error) {
		p.s.Run(func() {
			p.spooling--
			p.account(-r.size())
			switch to := conn.reply(c, tagSend); {
			case p.closed:
			case refusal.OutcomeUnknown(err) && !to.OneWay:
				p.giveUp(errFateUnknown)
			case err != nil:
				conn.Refused(to, w.d.b.SendRefusal(err))
			default:
				conn.write(to, spooledAnswer(to, sent, w.d.b.Config()))
			}
		})
	})
	return true
}

// spooledAnswer has the code that clients take for "stored, but not replicated".
func spooledAnswer(to broker.Reply, sent *sending.Sent, conf *broker.Config) *protocol.Command {
	a := response(to, protocol.RespSlaveNotAvailable, "stored on one node, and not yet replicated")
	a.Ext.Set("MSG_REGION", conf.Region)
	a.Ext.SetBool("TRACE_ON", conf.TraceOn)
	a.Ext.Set("msgId", "")
	a.Ext.SetInt("queueId", int64(sent.Queue))
	a.Ext.SetInt("queueOffset", int64(sent.Offset))
	if len(sent.Key) > 0 {
		a.Ext.SetBytes("transactionId", sent.Key)
	}
	a.Ext.SetBool(protocol.FieldSpooled, true)
	return a
}

// answerRoute answers for an available topic from this node's replica. The route names this node for each shard whose leader it does not know.
func (p *proxy) answerRoute(r *pending) bool {
	w, c := p.w, decoded(r.frame)
	if w.d.opts.RefreshRoute == nil {
		return false
	}
	available := false
	if w.loop.Unlocked(func() { available = w.d.opts.RefreshRoute(c.Ext.Text("topic")) }); !available {
		return false
	}
	conn := w.newConn(p.s)
	err := w.identify(conn, c)
	if err == nil {
		err = w.admit(conn, c, w.d.ruleOf(c.Code))
	}
	if err != nil {
		p.refuse(r, err)
		return true
	}
	if a := w.d.opts.NameServer.Serve(p.s, c); a != nil {
		a.Ext.SetBool(protocol.FieldCutOff, true)
		conn.answer(c, a)
	}
	p.account(-r.size())
	return true
}
