package client

import (
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func (pc *parcel) target() merge.Target { return merge.Target{Topic: pc.topic, Broker: pc.to.Name} }

// merge offers the merger a parcel that has its queue and its connection.
func (p *Producer) merge(pc *parcel) bool {
	return pc.crowded && p.linger == nil && pc.sysFlag == 0 &&
		p.merger.Add(merge.Queue{Target: pc.target(), ID: pc.to.ID, Link: pc.link}, merge.Message{Flag: pc.m.Flag, Body: pc.body, Properties: pc.props}, pc)
}

// sendMerged makes one request, which is never repeated: after a failure each message goes on alone, with its own context.
func (p *Producer) sendMerged(parts []*parcel, body []byte) {
	first := parts[0]
	if len(parts) == 1 {
		first.link.Go(p.request(first), func(answer *protocol.Command, err error) { p.merger.Answered(); first.answered(answer, err) })
		return
	}
	batch := p.batchOf(parts, body)
	batch.to, batch.link, batch.crowded = first.to, first.link, true
	batch.link.Go(p.request(batch), func(answer *protocol.Command, err error) { p.merger.Answered(); p.finishMerged(batch, answer, err) })
}

// finishMerged takes the answer to a merged batch.
func (p *Producer) finishMerged(batch *parcel, answer *protocol.Command, err error) {
	parts := batch.parts
	batch.sent, err = batch.outcome(answer, err)
	switch {
	case err == nil:
		p.stats.sent.Add(batch.count)
		batch.spread()
		p.gate.callBack(parts...)
	case answered(err, protocol.RespMessageIllegal): // the topic has changed, and may refuse only some
		p.merger.Learn(batch.target(), nil)
		go func() {
			for _, pc := range parts {
				pc.crowded = false
				p.start(pc.ctx, pc)
			}
		}()
	default:
		for _, pc := range parts {
			pc.doubt, pc.probe = batch.doubt, batch.probe
			p.retry(pc, err)
		}
	}
	p.reuse(batch)
}
