package client

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/inflight"
	"github.com/metaqio/metaq/client/internal/merge"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// pendingSend is an encoded message or batch, with the state of its send across all attempts.
type pendingSend struct {
	m              *Message // the message; for a batch, its first message
	group          string   // producer group, with the namespace prefix
	topic          string   // topic name, with the namespace prefix
	id             string
	props          []byte
	body           []byte
	sysFlag        int32
	born           int64 // creation time in Unix milliseconds
	count          int64 // number of messages
	batch          bool
	requiredQueue  int                   // 1-based index of the queue that the send must use, or 0 for any queue
	to             cluster.QueueLocation // queue of the latest attempt; zero before the first attempt
	createsTopic   bool                  // the topic does not exist yet, so this send makes the broker create it
	needsHeartbeat bool                  // send a heartbeat first, so that the server can route transaction checks or replies here
	code           int32                 // request code, or 0 for an ordinary send or batch
	needsProbe     bool                  // an attempt got no response, so a retry first tests its connection with a heartbeat
	maybeStored    bool                  // a failed attempt may have stored the message
	isBodyPiece    bool                  // the send carries one piece of a large body, not an application's message
	mergeable      bool                  // the send is asynchronous and the producer is busy, so it may be merged into a batch
	done           func(Sent, error)     // the application's callback
	notify         func(Sent, error)     // internal result callback; must not block
	messageCopy    Message               // copy of the caller's message, made by copyCallerMessage
	bodyBuffer     []byte                // copy of the caller's body, made by copyCallerMessage
	parts          []*pendingSend        // for a batch from SendBatch or Linger, one pendingSend for each message

	reservation inflight.Send
	merged      *merge.Batch[mergedBatchEntry] // the messages of a batch of automatically merged sends; parts is then nil

	// The following fields preserve the order of asynchronous sends that must use a specific queue.
	sequencer  *sendSequencer
	number     int64     // sequence number that the sequencer assigned to the send
	chainFlags int32     // of the current attempt; see protocol.FlagFollows
	attempts   int       // failed attempts that count against the option Retries
	sendAlone  bool      // the next attempt must be the sequencer's only request in flight
	deadline   time.Time // when SendLimit expires, counted from when the sequencer first blocked the send

	resultObservers []func(Sent, error) // result callbacks of the observers and the tracer
	sent            Sent                // result of the send, if err is nil
	err             error

	p            *Producer
	attemptStart time.Time      // start of the current attempt
	link         *cluster.Link  // connection of the current attempt
	signed       cluster.Signed // access-control signature of the current attempt's request
	ctx          context.Context
	onResponse   func(*protocol.Command, error) // handleAsyncResponse bound to this send; cached to avoid an allocation
	parseResult  func(*protocol.Command)        // parses a response into the fields sent and err; cached to avoid an allocation
}

// setProperty adds a property to the encoded message. An invalid name or value is ignored.
func (send *pendingSend) setProperty(name, value string) {
	if message.ValidProperty(name, value) {
		send.props = message.AppendProperty(send.props, name, value)
	}
}

func (send *pendingSend) sizeBytes() int64 {
	return int64(len(send.body) + len(send.props) + len(send.topic))
}

// A pendingSend is returned to the pool only if its property buffer and its body buffer are at most this large.
const (
	maxPooledPropertiesBytes = 1 << 10
	maxPooledBodyBytes       = 16 << 10
)

// copyCallerMessage copies the caller's message and body into the send, so that the caller can reuse them while the send is in progress.
func (send *pendingSend) copyCallerMessage() {
	m, p := send.m, send.p
	send.messageCopy, send.m = *m, &send.messageCopy
	send.messageCopy.Body, send.messageCopy.Keys, send.messageCopy.Properties = nil, nil, nil
	// The encoded body needs a copy only if it is still the caller's slice, that is, if it was neither compressed nor stored separately.
	if len(m.Body) > 0 && &send.body[0] == &m.Body[0] {
		send.bodyBuffer = append(send.bodyBuffer, m.Body...)
		send.body, send.messageCopy.Body = send.bodyBuffer, send.bodyBuffer
	}
	// Only a custom Picker, the tracer and observers read the properties and original body later. The keys may also choose the queue.
	if p.o.pick != nil || p.c.tracer != nil || len(p.c.o.observers) > 0 {
		send.messageCopy.Keys, send.messageCopy.Properties = slices.Clone(m.Keys), maps.Clone(m.Properties)
		if send.messageCopy.Body == nil {
			send.messageCopy.Body = slices.Clone(m.Body)
		}
	} else if m.OrderKey == "" && p.mayHaveKey(send.topic, m) {
		send.messageCopy.Keys = slices.Clone(m.Keys)
	}
}

// hasMessageCopy reports whether copyCallerMessage has given the send its own copy of the caller's message.
func (send *pendingSend) hasMessageCopy() bool { return send.m == &send.messageCopy }

// dropBody drops the references to a body that will not be sent again, so that its memory can be freed before the callback runs.
func (send *pendingSend) dropBody() {
	send.body = nil
	if cap(send.bodyBuffer) > maxPooledBodyBytes {
		send.bodyBuffer = nil
	}
	if len(send.resultObservers) == 0 {
		send.messageCopy.Body = nil
	}
}

// allocSend returns an empty pendingSend, from the pool if possible.
func (p *Producer) allocSend() *pendingSend {
	if send, ok := p.sendPool.Get().(*pendingSend); ok {
		return send
	}
	send := &pendingSend{p: p, group: p.group, props: make([]byte, 0, 96)}
	send.onResponse, send.reservation.Callbacks = send.handleAsyncResponse, send
	send.parseResult = func(answer *protocol.Command) { send.sent, send.err = p.parseResponse(send, answer) }
	return send
}

// newPendingSend builds the pendingSend for a validated message.
func (p *Producer) newPendingSend(m *Message) *pendingSend {
	send := p.allocSend()
	send.m, send.topic, send.id, send.body, send.attemptStart, send.count = m, p.c.o.ns.Wrap(m.Topic), m.ID, m.Body, time.Now(), 1
	send.born = send.attemptStart.UnixMilli()
	send.props = m.appendProperties(merge.AppendID(send.props, m.ID))
	if send.id == "" {
		id, _ := merge.CutID(send.props)
		send.id = string(id)
	}
	return send
}

// returnSendToPool resets a finished pendingSend and puts it into the pool. It does not pool a send with large buffers. It pools no send if
// the client has observers, because an observer may have kept the send's setProperty function.
func (p *Producer) returnSendToPool(send *pendingSend) {
	if send.merged != nil {
		p.merger.Reuse(send.merged)
	}
	if len(p.c.o.observers) > 0 || cap(send.props) > maxPooledPropertiesBytes || cap(send.bodyBuffer) > maxPooledBodyBytes {
		return
	}
	*send = pendingSend{p: p, group: p.group, props: send.props[:0], bodyBuffer: send.bodyBuffer[:0], onResponse: send.onResponse, parseResult: send.parseResult}
	send.reservation.Callbacks = send
	p.sendPool.Put(send)
}

// RunNextCallback implements inflight.Callbacks: it passes the send's result to the application's callback and to the observers. For a
// batch of merged sends, each call serves one message, and the result is false if no message is left.
func (send *pendingSend) RunNextCallback() bool {
	if send.merged != nil {
		return send.runNextMergedCallback()
	}
	if send.done != nil {
		send.done(send.sent, send.err)
	}
	send.notifyObserversOfResult()
	return true
}

// Release implements inflight.Callbacks: it returns the send to the pool after all its callbacks have returned.
func (send *pendingSend) Release() { send.p.returnSendToPool(send) }

// largeBodyWarnSize is the body size from which the producer logs a warning, once for each topic. Topics share the server's commit log, so
// large bodies slow down all of them.
const largeBodyWarnSize = 16 << 10

// prepareOptions contains the options of Producer.prepareSend.
type prepareOptions struct {
	batched     bool // the message will be part of a batch, so its body is not compressed
	copyMessage bool // the sending method may return before the send ends, so the message must be copied
}

// prepareSend validates m and encodes it for sending.
func (p *Producer) prepareSend(ctx context.Context, m *Message, how prepareOptions) (*pendingSend, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	send := p.newPendingSend(m)
	if len(m.Body) >= largeBodyWarnSize {
		if _, warned := p.warnedLargeTopics.LoadOrStore(m.Topic, true); !warned {
			p.c.o.log.Warn("large messages slow down everybody who shares the server; this is said once for the topic", "topic", m.Topic, "bytes", len(m.Body))
		}
	}
	if !how.batched && len(m.Body) >= p.o.compressThreshold {
		var err error
		if send.body, send.sysFlag, err = compress.Pack(m.Body, compressionSysFlags[p.o.compression]); err != nil {
			return nil, err
		}
	}
	if err := p.enforceBodySizeLimit(ctx, send); err != nil {
		return nil, err
	}
	if how.copyMessage {
		send.copyCallerMessage()
	}
	send.notifyObserversOfSend(ctx, p)
	if len(send.props) > protocol.MaxSentProperties {
		send.err = tooLargeErrorf("Message: tag, keys and properties have %d bytes; the limit is %d", len(send.props), protocol.MaxSentProperties)
		send.notifyObserversOfResult()
		return nil, send.err
	}
	return send, nil
}

// prepareAndReserveInFlightQuota validates and encodes m, and counts it against the MaxInFlight limit.
func (p *Producer) prepareAndReserveInFlightQuota(ctx context.Context, m *Message, how prepareOptions) (*pendingSend, error) {
	send, err := p.prepareSend(ctx, m, how)
	if err != nil {
		return nil, err
	}
	return send, p.reserveInFlightQuota(ctx, send)
}

// reserveInFlightQuota counts a send against the MaxInFlight limit, and waits if the limit is reached, unless FailWhenFull is set. An error
// is also reported to the observers.
func (p *Producer) reserveInFlightQuota(ctx context.Context, send *pendingSend) error {
	send.reservation.Bytes, send.reservation.Messages = send.sizeBytes(), send.count
	before, waited, err := p.gate.Enter(ctx, &send.reservation, send.hasMessageCopy())
	send.mergeable, send.err = send.hasMessageCopy() && (before >= merge.MinInFlight || p.merger.Crowded()), err
	if err != nil {
		send.notifyObserversOfResult()
	}
	if waited {
		send.attemptStart = time.Now()
	}
	return send.err
}

// endSyncSend releases a send's share of the MaxInFlight limit, reports the result to the observers, and returns the send to the pool. The
// caller must not use the send afterwards.
func (p *Producer) endSyncSend(send *pendingSend) {
	p.gate.Leave(&send.reservation)
	send.notifyObserversOfResult()
	p.returnSendToPool(send)
}

// endRequestReplyOrTransaction ends a call of Request or SendInTransaction, after sendAndReleaseInFlightQuota. It lets a waiting Close
// proceed, reports the result to the observers, and returns the send to the pool.
func (p *Producer) endRequestReplyOrTransaction(send *pendingSend) {
	p.gate.Depart()
	send.notifyObserversOfResult()
	p.returnSendToPool(send)
}

// newBatchSend combines the sends of several messages of one topic into one pendingSend, which is sent as a batch request.
func (p *Producer) newBatchSend(parts []*pendingSend) *pendingSend {
	size := 0
	for _, send := range parts {
		size += len(send.body) + len(send.props) + merge.MemberBytes
	}
	body := make([]byte, 0, size)
	for _, send := range parts {
		body = message.AppendBatchMember(body, send.m.Flag, send.body, send.props)
	}
	batch := p.newBatchSendFromBody(parts[0], int64(len(parts)), body)
	batch.parts = parts
	return batch
}

// newBatchSendFromBody returns the pendingSend for a batch of count messages that are already encoded in body. first is the send of the
// batch's first message.
func (p *Producer) newBatchSendFromBody(first *pendingSend, count int64, body []byte) *pendingSend {
	batch := p.allocSend()
	batch.m, batch.topic, batch.id, batch.requiredQueue, batch.born, batch.attemptStart = first.m, first.topic, first.id, first.requiredQueue, first.born, first.attemptStart
	batch.batch, batch.count, batch.body = true, count, body
	batch.props = message.AppendProperty(batch.props, message.PropertyUniqueKey, first.id)
	return batch
}

// setPerMessageResults sets the result of each message in a batch from the batch's result. The messages have consecutive offsets.
func (send *pendingSend) setPerMessageResults() {
	ids := send.sent.OffsetID
	for i, part := range send.parts {
		part.sent = send.sent
		if !send.sent.Spooled {
			part.sent.Offset += int64(i)
		}
		part.sent.ID = part.id
		part.sent.OffsetID, ids, _ = strings.Cut(ids, ",")
	}
}

// AppendRequest implements remoting.Request. It appends the whole frame of the send request.
func (send *pendingSend) AppendRequest(dst []byte, opaque, flag int32) []byte {
	return append(send.appendHeader(dst, opaque, flag), send.body...)
}

// AppendHead implements remoting.GatherRequest. For a large body, it appends only the frame's header and returns the body, which the
// connection writes without a copy. A body that still belongs to the application is always copied, because the sending method may return
// before the frame is written.
func (send *pendingSend) AppendHead(dst []byte, opaque, flag int32) ([]byte, remoting.Borrowed) {
	switch {
	case len(send.body) < remoting.MinBorrowed:
	case send.merged != nil:
		return send.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: send.body, Return: send.merged.Lend()}
	case send.batch, send.sysFlag&message.FlagCompressed != 0, cap(send.bodyBuffer) > maxPooledBodyBytes && &send.bodyBuffer[:1][0] == &send.body[0]:
		// The producer allocated this body and never reuses the memory, so it needs no notification when the write is complete.
		return send.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: send.body}
	}
	return send.AppendRequest(dst, opaque, flag), remoting.Borrowed{}
}

// appendHeader appends the frame of the send request to dst, without the body.
func (send *pendingSend) appendHeader(dst []byte, opaque, flag int32) []byte {
	code := int32(protocol.ReqSendMessageV2)
	switch {
	case send.code != 0:
		code = send.code
	case send.batch:
		code = protocol.ReqSendBatchMessage
	}
	at := len(dst)
	dst = protocol.BeginBinary(dst, code, protocol.LanguageGo, protocol.ServerVersion, opaque, flag|protocol.FlagLargeProperties|send.chainFlags, "")
	dst = send.appendHeaderFields(send.signed.AppendFields(dst))
	dst = protocol.EndBinary(dst, at)
	protocol.EndHead(dst, at, len(send.body))
	return dst
}

// appendHeaderFields appends the fields of the send request's header to dst, except for the credentials.
func (send *pendingSend) appendHeaderFields(dst []byte) []byte {
	dst = protocol.AppendField(dst, "a", send.group)
	dst = protocol.AppendField(dst, "b", send.topic)
	dst = protocol.AppendField(dst, "c", message.TopicAutoCreate)
	dst = protocol.AppendIntField(dst, "d", cluster.DefaultQueues)
	dst = protocol.AppendIntField(dst, "e", int64(send.to.ID))
	dst = protocol.AppendIntField(dst, "f", int64(send.sysFlag))
	dst = protocol.AppendIntField(dst, "g", send.born)
	dst = protocol.AppendIntField(dst, "h", int64(send.m.Flag))
	dst = protocol.AppendField(dst, "i", send.props)
	dst = protocol.AppendField(dst, "j", "0")
	dst = protocol.AppendField(dst, "k", "false")
	dst = protocol.AppendField(dst, "m", strconv.FormatBool(send.batch))
	if send.merged != nil {
		dst = send.merged.AppendFields(dst)
	}
	return protocol.AppendField(dst, "n", send.to.Name)
}

// signedRequest signs the current attempt of a send, and returns the request to write.
func (p *Producer) signedRequest(send *pendingSend) remoting.Request {
	send.signed = p.c.o.credentials.SignFields(send.appendHeaderFields, send.body)
	return send
}
