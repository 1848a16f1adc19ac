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
	requiredQueue  int                   // index+1 of the queue that the send must use, or 0 if any queue will do
	to             cluster.QueueLocation // queue of the latest attempt; zero before the first attempt
	createsTopic   bool                  // the topic does not exist yet
	needsHeartbeat bool                  // the server needs a heartbeat first, so that it can send transaction checks or replies
	code           int32                 // request code, or 0 for an ordinary send or batch
	needsProbe     bool                  // an attempt got no response, so a new connection must first answer a heartbeat
	maybeStored    bool                  // a failed attempt may have stored the message
	isBodyPiece    bool                  // the send is one piece of a large body, whose message has not been sent yet
	mergeable      bool                  // the send is asynchronous and began among many others, so it may be merged
	done           func(Sent, error)     // the application's callback
	notify         func(Sent, error)     // internal result callback; must not block
	messageCopy    Message               // copy of the caller's message, made by detach
	bodyBuffer     []byte                // copy of the caller's body, made by detach
	parts          []*pendingSend        // for a batch, the sends of its messages

	reservation inflight.Send
	merged      *merge.Batch[mergedBatchEntry] // used instead of parts for a merged batch

	// The following fields are for an asynchronous send with a fixed queue.
	sequencer *sendSequencer
	number    int64     // position in the sequence
	attempts  int       // attempts that count against Retries
	sendAlone bool      // the next attempt must be the only request of the sequence in flight
	deadline  time.Time // the SendLimit deadline, counted from when the send first waited in its sequence

	resultObservers []func(Sent, error) // result callbacks of the observers and the tracer
	sent            Sent                // result of the send, if err is nil
	err             error

	p            *Producer
	attemptStart time.Time      // start of the current attempt
	link         *cluster.Link  // connection of the current attempt
	signed       cluster.Signed // signature of the current attempt
	ctx          context.Context
	onResponse   func(*protocol.Command, error) // the method value of answered, cached to avoid an allocation
	parseResult  func(*protocol.Command)        // parses a response into sent and err; cached to avoid an allocation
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

// The largest property and body buffers that a pooled pendingSend keeps.
const (
	maxPooledPropertiesBytes = 1 << 10
	maxPooledBodyBytes       = 16 << 10
)

// copyCallerMessage copies the caller's message and memory, so that the send can outlive its call.
func (send *pendingSend) copyCallerMessage() {
	m, p := send.m, send.p
	send.messageCopy, send.m = *m, &send.messageCopy
	send.messageCopy.Body, send.messageCopy.Keys, send.messageCopy.Properties = nil, nil, nil
	if len(m.Body) > 0 && &send.body[0] == &m.Body[0] { // the body is still the caller's: neither compressed nor stored separately
		send.bodyBuffer = append(send.bodyBuffer, m.Body...)
		send.body, send.messageCopy.Body = send.bodyBuffer, send.bodyBuffer
	}
	if p.o.pick != nil || p.c.tracer != nil || len(p.c.o.observers) > 0 { // only these three read the other fields later
		send.messageCopy.Keys, send.messageCopy.Properties = slices.Clone(m.Keys), maps.Clone(m.Properties)
		if send.messageCopy.Body == nil {
			send.messageCopy.Body = slices.Clone(m.Body)
		}
	}
}

// hasMessageCopy reports whether the send has its own copy of the message; see detach.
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

// returnSendToPool returns a finished pendingSend to the pool, unless an observer may have kept the function that sets its properties.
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

// CallNext implements inflight.Callbacks.
func (send *pendingSend) CallNext() bool {
	if send.merged != nil {
		return send.runNextMergedCallback()
	}
	if send.done != nil {
		send.done(send.sent, send.err)
	}
	send.notifyObserversOfResult()
	return true
}

// Release implements inflight.Callbacks.
func (send *pendingSend) Release() { send.p.returnSendToPool(send) }

// largeBodyWarnSize is the body size from which the producer logs a warning, once for each topic. Topics share the server's commit log, so large
// bodies slow down all of them.
const largeBodyWarnSize = 16 << 10

// prepareOptions contains the options of Producer.prepare.
type prepareOptions struct {
	batched     bool // the message will be part of a batch, so its body is not compressed
	copyMessage bool // the call may return before the send ends, so the message is copied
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

// prepareAndReserveCapacity prepares m and reserves in-flight capacity for it.
func (p *Producer) prepareAndReserveCapacity(ctx context.Context, m *Message, how prepareOptions) (*pendingSend, error) {
	send, err := p.prepareSend(ctx, m, how)
	if err != nil {
		return nil, err
	}
	return send, p.reserveCapacity(ctx, send)
}

// reserveCapacity reserves in-flight capacity for a send. If that fails, it reports the error to the observers.
func (p *Producer) reserveCapacity(ctx context.Context, send *pendingSend) error {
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

// endSyncSend frees a send's in-flight capacity, notifies the observers, and recycles the send. The caller must not use it afterwards.
func (p *Producer) endSyncSend(send *pendingSend) {
	p.gate.Leave(&send.reservation)
	send.notifyObserversOfResult()
	p.returnSendToPool(send)
}

// endRequestOrTransactionCall ends a send whose in-flight capacity is already free. It lets Close proceed, notifies the observers, and recycles the send.
func (p *Producer) endRequestOrTransactionCall(send *pendingSend) {
	p.gate.Depart()
	send.notifyObserversOfResult()
	p.returnSendToPool(send)
}

// newBatchSend makes a batch of messages of one topic.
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

// newBatchSendFromBody makes a batch whose members are encoded in body.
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

// AppendHead implements remoting.GatherRequest. It never lends the caller's memory, because a call may end before its frame is written.
func (send *pendingSend) AppendHead(dst []byte, opaque, flag int32) ([]byte, remoting.Borrowed) {
	switch {
	case len(send.body) < remoting.MinBorrowed:
	case send.merged != nil:
		return send.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: send.body, Return: send.merged.Lend()}
	case send.batch, send.sysFlag&message.FlagCompressed != 0, cap(send.bodyBuffer) > maxPooledBodyBytes && &send.bodyBuffer[:1][0] == &send.body[0]:
		// The producer owns these bodies and never reuses their memory, so the connection need not return them.
		return send.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: send.body}
	}
	return send.AppendRequest(dst, opaque, flag), remoting.Borrowed{}
}

// appendHeader appends the frame without its body.
func (send *pendingSend) appendHeader(dst []byte, opaque, flag int32) []byte {
	code := int32(protocol.ReqSendMessageV2)
	switch {
	case send.code != 0:
		code = send.code
	case send.batch:
		code = protocol.ReqSendBatchMessage
	}
	at := len(dst)
	dst = protocol.BeginBinary(dst, code, protocol.LanguageGo, protocol.ServerVersion, opaque, flag|protocol.FlagLargeProperties, "")
	dst = send.appendHeaderFields(send.signed.AppendFields(dst))
	dst = protocol.EndBinary(dst, at)
	protocol.EndHead(dst, at, len(send.body))
	return dst
}

// appendHeaderFields appends the header's fields, except for the credentials.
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
