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
func (p *Producer) collect(ctx context.Context, send *pendingSend) {
	if byID := cluster.IsByID(ctx); byID || p.o.pick != nil || send.m.OrderKey != "" {
		r, err := p.c.routes.Get(ctx, send.topic)
		if err != nil || len(r.Write) == 0 {
			p.start(ctx, send) // start looks up the route again, or fails with a precise error
			return
		}
		send.fixedQueue = p.fixedQueueOf(send.m, r, byID)
	}
	p.linger.Add(linger.Key{Topic: send.topic, Queue: send.fixedQueue}, send, int(send.size()), send.reservation.Cohort)
}

// sendCollected sends the messages that were collected for one batch.
func (p *Producer) sendCollected(parts []*pendingSend) {
	send := parts[0]
	send.attemptStart = time.Now()
	if len(parts) > 1 {
		send = p.newBatch(parts)
	}
	p.start(context.Background(), send) // the batch may have several callers, so none of their contexts applies
}

// shouldResendSingly reports whether a failed batch should be resent message by message, because the error concerns one message or the total size and
// must not fail the others.
func (send *pendingSend) shouldResendSingly(err error) bool {
	return err != nil && send.batch && send.parts[0].detached() && !send.maybeStored && cluster.Answered(err, protocol.RespMessageIllegal)
}

// finishParts reports the result of a batch to the senders of its messages.
func (p *Producer) finishParts(batch *pendingSend) {
	if batch.shouldResendSingly(batch.err) {
		for i, send := range batch.parts {
			send.ctx, send.sequence, send.number = batch.ctx, batch.sequence, batch.number+int64(i)
		}
		p.startSingly(batch, batch.parts)
		return
	}
	if batch.err == nil {
		batch.setPartResults()
	}
	sends := make([]*inflight.Send, len(batch.parts))
	for i, send := range batch.parts {
		send.conclude(send.sent, batch.err)
		send.dropBody()
		sends[i] = &send.reservation
	}
	p.gate.CallBack(sends...)
}
