package client

import (
	"context"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// mergedSend is one asynchronous send in a batch that the producer has merged automatically. The batch's first message has a pendingSend,
// which chose the queue and connection; most others have none.
type mergedSend struct {
	pc   *pendingSend
	ctx  context.Context //nolint:containedctx // used if the message is retried alone
	done func(Sent, error)
	at   int // 1 + the index of the fixed queue that a retry must use, or 0 for any queue
}

// target returns the topic and broker of the send's current attempt.
func (pc *pendingSend) target() merge.Target {
	return merge.Target{Topic: pc.topic, Broker: pc.to.Name}
}

// tryJoinBatch tries to add a message to a waiting batch without allocating a pendingSend, and reports whether it did. It fails if the send would
// have to wait, or if the message needs compression, a queue selector, tracing or observers.
func (p *Producer) tryJoinBatch(ctx context.Context, m *Message, done func(Sent, error)) bool {
	if !p.merger.Busy() || m == nil || len(m.Body) >= p.joinSizeLimit || m.checkContent() != nil { // the batch's topic is already validated
		return false
	}
	var properties [256]byte
	key, at := merge.Key{Topic: p.c.o.ns.Wrap(m.Topic)}, 0
	msg := merge.Message{Flag: m.Flag, ID: m.ID, Body: m.Body, Properties: m.appendProperties(properties[:0])}
	if m.OrderKey != "" {
		r := p.c.routes.Known(key.Topic)
		if r == nil || len(r.Write) == 0 {
			return false
		}
		at = p.fixedQueueOf(m, r, false)
		key.Broker, msg.Queue = r.Write[at-1].Name, r.Write[at-1].ID
	}
	return p.gate.EnterIf(int64(msg.Size()+len(key.Topic)), func(c *inflight.Cohort) bool {
		return p.merger.Add(key, c, "", &msg, mergedSend{ctx: ctx, done: done, at: at})
	})
}

// joinBatchLimit returns the body size from which a message needs its own pendingSend.
func (p *Producer) joinBatchLimit() int {
	if p.o.pick != nil || p.c.tracer != nil || len(p.c.o.observers) > 0 {
		return 0
	}
	if p.o.externalBodyThreshold > 0 {
		return min(merge.MaxMessageBytes, p.o.compressThreshold, p.o.externalBodyThreshold)
	}
	return min(merge.MaxMessageBytes, p.o.compressThreshold)
}

// merge offers a send to the merger, and reports whether the merger took it. If broker is not empty, the send may begin a new batch; the
// send must then have a connection to that broker.
func (p *Producer) merge(pc *pendingSend, broker string) bool {
	if !pc.mergeable || p.linger != nil || pc.sysFlag&message.FlagTransactionMask != 0 {
		return false
	}
	msg := merge.Message{Flag: pc.m.Flag, ID: pc.id, Body: pc.body}
	_, msg.Properties = merge.CutID(pc.props)
	key := merge.Key{Topic: pc.topic, SysFlag: pc.sysFlag}
	if pc.fixedQueue > 0 {
		key.Broker, msg.Queue = broker, pc.to.ID
	}
	return p.merger.Add(key, pc.reservation.Cohort, broker, &msg, mergedSend{pc: pc})
}

// sendMerged sends a merged batch once. After a failure, each message is retried alone, with its own context.
func (p *Producer) sendMerged(b *merge.Batch[mergedSend]) {
	first, count := b.Members[0].pc, int64(len(b.Members))
	if count == 1 {
		p.merger.Reuse(b)
		if !p.transmit(first, func(answer *protocol.Command, err error) { p.merger.Answered(); first.answered(answer, err) }) {
			p.merger.Answered()
		}
		return
	}
	batch := p.batchOf(first, count, b.Body)
	batch.to, batch.link, batch.mergeable, batch.merged, batch.sysFlag = first.to, first.link, true, b, first.sysFlag
	if len(b.Queues) > 0 {
		batch.to.ID = protocol.NoQueue
	}
	batch.reservation.Bytes, batch.reservation.Messages, batch.reservation.Cohort = b.Bytes+count*int64(len(first.topic)), count, first.reservation.Cohort
	if !p.transmit(batch, func(answer *protocol.Command, err error) { p.merger.Answered(); p.finishMerged(batch, answer, err) }) {
		p.merger.Answered()
	}
}

// finishMerged handles the response to a merged batch. After a failure, it retries or fails each message separately.
func (p *Producer) finishMerged(batch *pendingSend, answer *protocol.Command, err error) {
	defer batch.sequence.endRequest()
	if batch.sent, err = batch.outcome(answer, err); err == nil {
		p.stats.sent.Add(batch.count)
		batch.merged.Stored(batch.sent.OffsetID)
		p.gate.CallBack(&batch.reservation)
		return
	}
	parts := p.splitMerged(batch)
	if cluster.Answered(err, protocol.RespMessageIllegal, respNoSuchQueue) { // the topic or server has changed: stop merging for them
		p.merger.Learn(batch.target(), 0)
		p.startSingly(batch, parts)
	} else {
		for _, pc := range parts {
			pc.to, pc.link, pc.maybeStored, pc.needsProbe = batch.to, batch.link, batch.maybeStored, batch.needsProbe
			p.retry(pc, err)
		}
	}
	p.recycle(batch)
}

// startSingly sends the messages of a refused batch one by one, as if for the first time.
func (p *Producer) startSingly(batch *pendingSend, parts []*pendingSend) {
	for _, pc := range parts {
		pc.mergeable = false
	}
	if s := batch.sequence; s != nil {
		for _, pc := range parts {
			s.block(pc)
		}
		return
	}
	go func() {
		for _, pc := range parts {
			p.start(pc.ctx, pc)
		}
	}()
}

// splitMerged splits a merged batch into one pendingSend for each message.
func (p *Producer) splitMerged(batch *pendingSend) (parts []*pendingSend) {
	members := message.NewBatchReader(batch.body)
	for i, s := range batch.merged.Members {
		flag, body, properties, _ := members.Next()
		pc := s.pc
		if pc == nil {
			id, _ := merge.CutID(properties)
			pc = p.allocSend()
			pc.messageCopy, pc.bodyBuffer, pc.props = Message{Topic: batch.m.Topic, Flag: flag}, append(pc.bodyBuffer, body...), append(pc.props, properties...)
			pc.m, pc.topic, pc.id, pc.body, pc.count, pc.ctx, pc.done = &pc.messageCopy, batch.topic, string(id), pc.bodyBuffer, 1, s.ctx, s.done
			pc.fixedQueue, pc.born, pc.attemptStart = s.at, batch.born, batch.attemptStart
			pc.reservation.Bytes, pc.reservation.Messages, pc.reservation.Cohort = pc.size(), 1, batch.reservation.Cohort
		}
		pc.sequence, pc.number = batch.sequence, batch.number+int64(i)
		parts = append(parts, pc)
	}
	return parts
}

// callNextMerged runs the callback of the next message in a stored merged batch. It returns false if no message is left.
func (pc *pendingSend) callNextMerged() bool {
	i, id, offsetID := pc.merged.Next()
	if i < 0 {
		return false
	}
	sent := pc.sent
	sent.ID, sent.OffsetID = id, offsetID
	if len(pc.merged.Queues) > 0 {
		sent.Queue.ID, sent.Offset = int(pc.merged.Queues[i]), pc.merged.Offsets[i]
	} else if !sent.Spooled {
		sent.Offset += int64(i)
	}
	if s := &pc.merged.Members[i]; s.pc == nil {
		s.done(sent, nil)
	} else {
		s.pc.sent = sent
		s.pc.CallNext()
		s.pc.Release()
	}
	return true
}
