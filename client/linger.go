package client

import (
	"context"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/linger"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// addToLingerBatch makes a send wait to be batched with others; see Linger.
func (p *Producer) addToLingerBatch(ctx context.Context, send *pendingSend) {
	if byID := cluster.IsByID(ctx); byID || p.o.pick != nil || send.m.OrderKey != "" {
		r, err := p.c.routes.Get(ctx, send.topic)
		if err != nil || len(r.Write) == 0 {
			p.startAsyncSend(ctx, send) // start looks up the route again, or fails with a precise error
			return
		}
		send.requiredQueue = p.requiredQueueNumber(send.m, r, byID)
	}
	p.linger.Add(linger.Key{Topic: send.topic, Queue: send.requiredQueue}, send, int(send.sizeBytes()), send.reservation.Cohort)
}

// sendLingerBatch sends the messages that were collected for one batch.
func (p *Producer) sendLingerBatch(parts []*pendingSend) {
	send := parts[0]
	send.attemptStart = time.Now()
	if len(parts) > 1 {
		send = p.newBatchSend(parts)
	}
	p.startAsyncSend(context.Background(), send) // the batch may have several callers, so none of their contexts applies
}

// shouldResendIndividually reports whether a failed batch should be resent message by message, because the error concerns one message or the total size and
// must not fail the others.
func (send *pendingSend) shouldResendIndividually(err error) bool {
	return err != nil && send.batch && send.parts[0].hasMessageCopy() && !send.maybeStored && cluster.Answered(err, protocol.RespMessageIllegal)
}

// finishLingerBatch reports the result of a batch to the senders of its messages.
func (p *Producer) finishLingerBatch(batch *pendingSend) {
	if batch.shouldResendIndividually(batch.err) {
		for i, send := range batch.parts {
			send.ctx, send.sequencer, send.number = batch.ctx, batch.sequencer, batch.number+int64(i)
		}
		p.resendIndividually(batch, batch.parts)
		return
	}
	if batch.err == nil {
		batch.setPerMessageResults()
	}
	sends := make([]*inflight.Send, len(batch.parts))
	for i, send := range batch.parts {
		send.setResultAndNotify(send.sent, batch.err)
		send.dropBody()
		sends[i] = &send.reservation
	}
	p.gate.CallBack(sends...)
}
