package client

import (
	"context"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/linger"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// collect makes a send wait to be batched with others; see Linger.
func (p *Producer) collect(ctx context.Context, pc *pendingSend) {
	if byID := cluster.IsByID(ctx); byID || p.o.pick != nil || pc.m.OrderKey != "" {
		r, err := p.c.routes.Get(ctx, pc.topic)
		if err != nil || len(r.Write) == 0 {
			p.start(ctx, pc) // start looks up the route again, or fails with a precise error
			return
		}
		pc.fixedQueue = p.fixedQueueOf(pc.m, r, byID)
	}
	p.linger.Add(linger.Key{Topic: pc.topic, Queue: pc.fixedQueue}, pc, int(pc.size()), pc.reservation.Cohort)
}

// sendCollected sends the messages that were collected for one batch.
func (p *Producer) sendCollected(parts []*pendingSend) {
	pc := parts[0]
	pc.attemptStart = time.Now()
	if len(parts) > 1 {
		pc = p.newBatch(parts)
	}
	p.start(context.Background(), pc) // the batch may have several callers, so none of their contexts applies
}

// shouldResendSingly reports whether a failed batch should be resent message by message, because the error concerns one message or the total size and
// must not fail the others.
func (pc *pendingSend) shouldResendSingly(err error) bool {
	return err != nil && pc.batch && pc.parts[0].detached() && !pc.maybeStored && cluster.Answered(err, protocol.RespMessageIllegal)
}

// finishParts reports the result of a batch to the senders of its messages.
func (p *Producer) finishParts(batch *pendingSend) {
	if batch.shouldResendSingly(batch.err) {
		for i, pc := range batch.parts {
			pc.ctx, pc.sequence, pc.number = batch.ctx, batch.sequence, batch.number+int64(i)
		}
		p.startSingly(batch, batch.parts)
		return
	}
	if batch.err == nil {
		batch.setPartResults()
	}
	sends := make([]*inflight.Send, len(batch.parts))
	for i, pc := range batch.parts {
		pc.conclude(pc.sent, batch.err)
		pc.dropBody()
		sends[i] = &pc.reservation
	}
	p.gate.CallBack(sends...)
}
