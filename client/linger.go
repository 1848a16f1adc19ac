package client

import (
	"context"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/linger"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// addToLingerBatch adds a send to the batch that the option Linger is collecting for the send's topic and queue.
func (p *Producer) addToLingerBatch(ctx context.Context, send *pendingSend) {
	if byID := cluster.IsByID(ctx); byID || p.o.pick != nil || p.mayHaveKey(send.topic, send.m) {
		r, err := p.c.routes.Get(ctx, send.topic)
		if err != nil || len(r.Write) == 0 {
			p.startAsyncSend(ctx, send) // send without batching: this looks up the route again, or reports the error
			return
		}
		send.requiredQueue = p.pinnedQueueOneBasedIndex(send.m, r, byID)
	}
	p.linger.Add(linger.Key{Topic: send.topic, Queue: send.requiredQueue}, send, int(send.sizeBytes()), send.reservation.Cohort)
}

// sendLingerBatch sends the messages that the option Linger has collected for one batch.
func (p *Producer) sendLingerBatch(parts []*pendingSend) {
	send := parts[0]
	send.attemptStart = time.Now()
	if len(parts) > 1 {
		send = p.newBatchSend(parts)
	}
	p.startAsyncSend(context.Background(), send) // a batch may have messages of several callers, so it uses no caller's context
}

// shouldResendIndividually reports whether the messages of a failed Linger batch should be resent one by one. That is the case if the
// server rejected the batch as illegal: the cause may be one message or the total size, and must not fail the valid messages.
func (send *pendingSend) shouldResendIndividually(err error) bool {
	return err != nil && send.batch && send.parts[0].hasMessageCopy() && !send.maybeStored && cluster.Answered(err, protocol.RespMessageIllegal)
}

// finishLingerBatch reports the result of a Linger batch to the sender of each message, or resends the messages one by one if the server
// rejected the batch as illegal.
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
