package client

import (
	"context"
	"sync"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// mergedBatchEntry is one message of a merged batch. A merged batch is one request into which a busy producer combines asynchronous sends
// automatically, without the option Linger. The batch's first entry always has a pendingSend, which determines the queue and connection. In
// most other entries send is nil, to save allocations.
type mergedBatchEntry struct {
	send          *pendingSend
	ctx           context.Context //nolint:containedctx // used if the message is retried alone
	done          func(Sent, error)
	requiredQueue int // 1-based index of the queue that a retry must use, or 0 for any queue
}

// topicAndBroker returns the topic and broker of the send's current attempt.
func (send *pendingSend) topicAndBroker() merge.Target {
	return merge.Target{Topic: send.topic, Broker: send.to.Name}
}

// compressedBodies has buffers for a body between its compression and its copy into a batch.
var compressedBodies = sync.Pool{New: func() any { return new([merge.MaxMessageBytes]byte) }}

// tryAppendToPendingBatch tries to add an asynchronously sent message to a batch that is waiting to be sent, without allocating a
// pendingSend. It reports whether the message was added. It returns false if adding would block, or if the message needs a custom
// Picker, tracing or observers.
func (p *Producer) tryAppendToPendingBatch(ctx context.Context, m *Message, done func(Sent, error)) bool {
	// The topic name needs no validation, because the message can only join a batch whose first message had the same, valid topic.
	if !p.merger.Busy() || m == nil || len(m.Body) >= p.appendBodySizeLimit || m.checkFieldsExceptTopic() != nil {
		return false
	}
	var properties [256]byte
	key, at := merge.Key{Topic: p.c.o.ns.Wrap(m.Topic)}, 0
	msg := merge.Message{Flag: m.Flag, ID: m.ID, Body: m.Body, Properties: m.appendProperties(properties[:0])}
	if p.mayHaveKey(key.Topic, m) {
		r := p.c.routes.Known(key.Topic)
		if r == nil || len(r.Write) == 0 {
			return false
		}
		if at = p.pinnedQueueOneBasedIndex(m, r, false); at == 0 { // the route has just changed
			return false
		}
		key.Broker, msg.Queue = r.Write[at-1].Name, r.Write[at-1].ID
	}
	if with := compressionSysFlags[p.o.compression]; with != 0 && len(m.Body) >= p.o.compressThreshold {
		key.SysFlag = with
		if m.isDelayed() || !p.merger.IsOpen(key) { // the body would be compressed twice
			return false
		}
		space := compressedBodies.Get().(*[merge.MaxMessageBytes]byte) //nolint:forcetypeassert // nothing else is in the pool
		defer compressedBodies.Put(space)
		var err error
		if msg.Body, key.SysFlag, err = compress.PackInto(space[:], m.Body, with); err != nil {
			return false
		}
	}
	return p.gate.EnterIf(int64(msg.Size()+len(key.Topic)), func(c *inflight.Cohort) bool {
		return p.merger.Add(key, c, "", &msg, mergedBatchEntry{ctx: ctx, done: done, requiredQueue: at})
	})
}

// batchAppendBodySizeLimit returns the body size, in bytes, from which tryAppendToPendingBatch rejects a message. The result is 0 if the
// producer's options make every message need a pendingSend.
func (p *Producer) batchAppendBodySizeLimit() int {
	if p.o.pick != nil || p.c.tracer != nil || len(p.c.o.observers) > 0 {
		return 0
	}
	if p.o.externalBodyThreshold > 0 {
		return min(merge.MaxMessageBytes, p.o.externalBodyThreshold)
	}
	return merge.MaxMessageBytes
}

// tryMergeIntoBatch tries to combine an asynchronous send with others into one request, and reports whether the send was added to a batch.
// If broker is empty, the send can only join an existing batch. Otherwise the send may also begin a new batch, and must have a connection
// to that broker.
func (p *Producer) tryMergeIntoBatch(send *pendingSend, broker string) bool {
	if !send.mergeable || p.linger != nil || send.sysFlag&message.FlagTransactionMask != 0 {
		return false
	}
	msg := merge.Message{Flag: send.m.Flag, ID: send.id, Body: send.body}
	_, msg.Properties = merge.CutID(send.props)
	key := merge.Key{Topic: send.topic, SysFlag: send.sysFlag}
	if send.requiredQueue > 0 {
		key.Broker, msg.Queue = broker, send.to.ID
	}
	return p.merger.Add(key, send.reservation.Cohort, broker, &msg, mergedBatchEntry{send: send})
}

// sendMergedBatch makes one attempt to send a batch of automatically merged asynchronous sends. After a failure, each message is retried
// individually, with its own context.
func (p *Producer) sendMergedBatch(b *merge.Batch[mergedBatchEntry]) {
	first, count := b.Members[0].send, int64(len(b.Members))
	if count == 1 {
		p.merger.Reuse(b)
		if !p.writeOrEnqueueSend(first, func(answer *protocol.Command, err error) { p.merger.Answered(); first.handleAsyncResponse(answer, err) }) {
			p.merger.Answered()
		}
		return
	}
	batch := p.newBatchSendFromBody(first, count, b.Body)
	batch.to, batch.link, batch.mergeable, batch.merged, batch.sysFlag = first.to, first.link, true, b, first.sysFlag
	if len(b.Queues) > 0 {
		batch.to.ID = protocol.NoQueue
	}
	batch.reservation.Bytes, batch.reservation.Messages, batch.reservation.Cohort = b.Bytes+count*int64(len(first.topic)), count, first.reservation.Cohort
	if !p.writeOrEnqueueSend(batch, func(answer *protocol.Command, err error) {
		p.merger.Answered()
		p.handleMergedBatchResponse(batch, answer, err)
	}) {
		p.merger.Answered()
	}
}

// handleMergedBatchResponse handles the response to a batch of automatically merged sends. After a failure, it retries or fails each
// message individually.
func (p *Producer) handleMergedBatchResponse(batch *pendingSend, answer *protocol.Command, err error) {
	defer batch.sequencer.endRequest()
	if batch.sent, err = batch.attemptResult(answer, err); err == nil {
		p.stats.sent.Add(batch.count)
		batch.merged.Stored(batch.sent.OffsetID)
		p.gate.CallBack(&batch.reservation)
		return
	}
	parts := p.splitMergedBatch(batch)
	// If the server rejects the batch, the topic or the server has changed. Stop merging sends for this topic and broker.
	if cluster.Answered(err, protocol.RespMessageIllegal, respNoSuchQueue) {
		p.merger.Learn(batch.topicAndBroker(), 0)
		p.resendIndividually(batch, parts)
	} else {
		for _, send := range parts {
			send.to, send.link, send.maybeStored, send.needsProbe = batch.to, batch.link, batch.maybeStored, batch.needsProbe
			p.retryOrFailAsyncSend(send, err)
		}
	}
	p.returnSendToPool(batch)
}

// resendIndividually sends each message of a rejected batch in a request of its own. The rejected attempt does not count against Retries.
func (p *Producer) resendIndividually(batch *pendingSend, parts []*pendingSend) {
	for _, send := range parts {
		send.mergeable = false
	}
	if s := batch.sequencer; s != nil {
		for _, send := range parts {
			s.enqueueBlockedSend(send)
		}
		return
	}
	go func() {
		for _, send := range parts {
			p.startAsyncSend(send.ctx, send)
		}
	}()
}

// splitMergedBatch splits a batch of automatically merged sends into one pendingSend for each message.
func (p *Producer) splitMergedBatch(batch *pendingSend) (parts []*pendingSend) {
	members := message.NewBatchReader(batch.body)
	for i, s := range batch.merged.Members {
		flag, body, properties, _ := members.Next()
		send := s.send
		if send == nil {
			id, _ := merge.CutID(properties)
			send = p.allocSend()
			send.messageCopy, send.bodyBuffer, send.props = Message{Topic: batch.m.Topic, Flag: flag}, append(send.bodyBuffer, body...), append(send.props, properties...)
			send.m, send.topic, send.id, send.body, send.count, send.ctx, send.done = &send.messageCopy, batch.topic, string(id), send.bodyBuffer, 1, s.ctx, s.done
			send.requiredQueue, send.born, send.attemptStart, send.sysFlag = s.requiredQueue, batch.born, batch.attemptStart, batch.sysFlag
			send.reservation.Bytes, send.reservation.Messages, send.reservation.Cohort = send.sizeBytes(), 1, batch.reservation.Cohort
		}
		send.sequencer, send.number = batch.sequencer, batch.number+int64(i)
		parts = append(parts, send)
	}
	return parts
}

// runNextMergedCallback runs the callback of the next message in a batch of merged sends that the server has stored. It returns false if
// all callbacks have been started.
func (send *pendingSend) runNextMergedCallback() bool {
	i, id, offsetID := send.merged.Next()
	if i < 0 {
		return false
	}
	sent := send.sent
	sent.ID, sent.OffsetID = id, offsetID
	if len(send.merged.Queues) > 0 {
		sent.Queue.ID, sent.Offset = int(send.merged.Queues[i]), send.merged.Offsets[i]
	} else if !sent.Spooled {
		sent.Offset += int64(i)
	}
	if s := &send.merged.Members[i]; s.send == nil {
		s.done(sent, nil)
	} else {
		s.send.sent = sent
		s.send.RunNextCallback()
		s.send.Release()
	}
	return true
}
