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
	m            *Message // of a batch, the first
	group        string   // of the producer, as the servers know it
	topic        string   // the same
	id           string
	props        []byte
	body         []byte
	sysFlag      int32
	born         int64
	count        int64 // messages
	batch        bool
	at           int                   // index+1 of the queue that it has to go to, or 0
	to           cluster.QueueLocation // that was tried last; of the first attempt, nowhere
	createsTopic bool                  // the topic does not exist yet
	greet        bool                  // the server has to know our group first, for it will ask something
	code         int32                 // of the request, if it is none of the usual ones
	probe        bool                  // a connection has failed: the next one has to answer before it gets the message
	maybeStored  bool                  // an attempt that has failed may have stored it
	piece        bool                  // of a large body: its message has not left yet
	crowded      bool                  // it is asynchronous, and has entered beside many others
	done         func(Sent, error)     // the application's callback
	notify       func(Sent, error)     // ours, which waits for nothing
	own          Message               // m, after detach
	buffer       []byte                // for the body, after detach
	parts        []*pendingSend        // of a batch

	reservation inflight.Send
	merged      *merge.Batch[mergedSend] // used instead of parts for a merged batch

	// The following fields are for an asynchronous send with a fixed queue.
	sequence *sequence
	number   int64     // in the sequence
	tried    int       // attempts that count against Retries
	alone    bool      // nothing else of the sequence may be under way with its next attempt
	until    time.Time // the SendLimit deadline, counted from when the send first waited in its sequence

	watching []func(Sent, error) // observers
	sent     Sent                // what became of it
	err      error

	p      *Producer
	began  time.Time      // the attempt
	link   *cluster.Link  // of the attempt
	signed cluster.Signed // of the attempt
	ctx    context.Context
	answer func(*protocol.Command, error) // answered, made once
	judge  func(*protocol.Command)        // sets sent and err, made once
}

// set adds a property.
func (pc *pendingSend) set(name, value string) {
	if message.ValidProperty(name, value) {
		pc.props = message.AppendProperty(pc.props, name, value)
	}
}

func (pc *pendingSend) size() int64 { return int64(len(pc.body) + len(pc.props) + len(pc.topic)) }

// The largest property and body buffers that a pooled pendingSend keeps.
const (
	maxKept     = 1 << 10
	maxKeptBody = 16 << 10
)

// detach copies the caller's message and memory, so that the send can outlive its call.
func (pc *pendingSend) detach() {
	m, p := pc.m, pc.p
	pc.own, pc.m = *m, &pc.own
	pc.own.Body, pc.own.Keys, pc.own.Properties = nil, nil, nil
	if len(m.Body) > 0 && &pc.body[0] == &m.Body[0] { // neither compressed nor kept apart
		pc.buffer = append(pc.buffer, m.Body...)
		pc.body, pc.own.Body = pc.buffer, pc.buffer
	}
	if p.o.pick != nil || p.c.tracer != nil || len(p.c.o.observers) > 0 { // nobody else looks at the rest
		pc.own.Keys, pc.own.Properties = slices.Clone(m.Keys), maps.Clone(m.Properties)
		if pc.own.Body == nil {
			pc.own.Body = slices.Clone(m.Body)
		}
	}
}

func (pc *pendingSend) detached() bool { return pc.m == &pc.own }

// dropBody lets go of a body that is not sent again.
func (pc *pendingSend) dropBody() {
	pc.body = nil
	if cap(pc.buffer) > maxKeptBody {
		pc.buffer = nil
	}
	if len(pc.watching) == 0 {
		pc.own.Body = nil
	}
}

// empty returns an empty pendingSend, from the pool if possible.
func (p *Producer) empty() *pendingSend {
	if pc, ok := p.unused.Get().(*pendingSend); ok {
		return pc
	}
	pc := &pendingSend{p: p, group: p.group, props: make([]byte, 0, 96)}
	pc.answer, pc.reservation.Callbacks = pc.answered, pc
	pc.judge = func(answer *protocol.Command) { pc.sent, pc.err = p.parseResponse(pc, answer) }
	return pc
}

// newPendingSend builds the pendingSend for a validated message.
func (p *Producer) newPendingSend(m *Message) *pendingSend {
	pc := p.empty()
	pc.m, pc.topic, pc.id, pc.body, pc.began, pc.count = m, p.c.o.ns.Wrap(m.Topic), m.ID, m.Body, time.Now(), 1
	pc.born = pc.began.UnixMilli()
	pc.props = m.appendProperties(merge.AppendID(pc.props, m.ID))
	if pc.id == "" {
		id, _ := merge.CutID(pc.props)
		pc.id = string(id)
	}
	return pc
}

// reuse returns a finished pendingSend to the pool, unless an observer may have kept the function that sets its properties.
func (p *Producer) reuse(pc *pendingSend) {
	if pc.merged != nil {
		p.merger.Reuse(pc.merged)
	}
	if len(p.c.o.observers) > 0 || cap(pc.props) > maxKept || cap(pc.buffer) > maxKeptBody {
		return
	}
	*pc = pendingSend{p: p, group: p.group, props: pc.props[:0], buffer: pc.buffer[:0], answer: pc.answer, judge: pc.judge}
	pc.reservation.Callbacks = pc
	p.unused.Put(pc)
}

// CallNext implements inflight.Callbacks.
func (pc *pendingSend) CallNext() bool {
	if pc.merged != nil {
		return pc.callNextMerged()
	}
	if pc.done != nil {
		pc.done(pc.sent, pc.err)
	}
	pc.tell()
	return true
}

// Release implements inflight.Callbacks.
func (pc *pendingSend) Release() { pc.p.reuse(pc) }

// largeBody is the body size from which a warning is logged, once for each topic. The log is shared, so large bodies slow down all topics.
const largeBody = 16 << 10

// prepareMode says how a message is prepared.
type prepareMode struct {
	batched  bool // members of batches are not compressed
	detached bool // the call may return before the message has arrived
}

// prepare validates m and encodes it for sending.
func (p *Producer) prepare(ctx context.Context, m *Message, how prepareMode) (*pendingSend, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	pc := p.newPendingSend(m)
	if len(m.Body) >= largeBody {
		if _, warned := p.large.LoadOrStore(m.Topic, true); !warned {
			p.c.o.log.Warn("large messages slow down everybody who shares the server; this is said once for the topic", "topic", m.Topic, "bytes", len(m.Body))
		}
	}
	if !how.batched && len(m.Body) >= p.o.compressAt {
		var err error
		if pc.body, pc.sysFlag, err = compress.Pack(m.Body, compressions[p.o.compression]); err != nil {
			return nil, err
		}
	}
	if err := p.fitBody(ctx, pc); err != nil {
		return nil, err
	}
	if how.detached {
		pc.detach()
	}
	pc.watch(ctx, p)
	if len(pc.props) > protocol.MaxSentProperties {
		pc.err = tooLarge("Message: tag, keys and properties have %d bytes; the limit is %d", len(pc.props), protocol.MaxSentProperties)
		pc.tell()
		return nil, pc.err
	}
	return pc, nil
}

// admit prepares m and reserves in-flight capacity for it.
func (p *Producer) admit(ctx context.Context, m *Message, how prepareMode) (*pendingSend, error) {
	pc, err := p.prepare(ctx, m, how)
	if err != nil {
		return nil, err
	}
	return pc, p.enter(ctx, pc)
}

// enter reserves in-flight capacity for a send.
func (p *Producer) enter(ctx context.Context, pc *pendingSend) error {
	pc.reservation.Bytes, pc.reservation.Messages = pc.size(), pc.count
	before, waited, err := p.gate.Enter(ctx, &pc.reservation, pc.detached())
	pc.crowded, pc.err = pc.detached() && (before >= merge.MinInFlight || p.merger.Crowded()), err
	if err != nil {
		pc.tell()
	}
	if waited {
		pc.began = time.Now()
	}
	return pc.err
}

// release frees a send's in-flight capacity, notifies the observers, and recycles pc. The caller must not use pc afterwards.
func (p *Producer) release(pc *pendingSend) {
	p.gate.Leave(&pc.reservation)
	pc.tell()
	p.reuse(pc)
}

// depart is release for a send whose capacity deliverAndStay has already freed.
func (p *Producer) depart(pc *pendingSend) {
	p.gate.Depart()
	pc.tell()
	p.reuse(pc)
}

// newBatch makes a batch of messages of one topic.
func (p *Producer) newBatch(parts []*pendingSend) *pendingSend {
	size := 0
	for _, pc := range parts {
		size += len(pc.body) + len(pc.props) + merge.MemberBytes
	}
	body := make([]byte, 0, size)
	for _, pc := range parts {
		body = message.AppendBatchMember(body, pc.m.Flag, pc.body, pc.props)
	}
	batch := p.batchOf(parts[0], int64(len(parts)), body)
	batch.parts = parts
	return batch
}

// batchOf makes a batch whose members are encoded in body.
func (p *Producer) batchOf(first *pendingSend, count int64, body []byte) *pendingSend {
	batch := p.empty()
	batch.m, batch.topic, batch.id, batch.at, batch.born, batch.began = first.m, first.topic, first.id, first.at, first.born, first.began
	batch.batch, batch.count, batch.body = true, count, body
	batch.props = message.AppendProperty(batch.props, message.PropertyUniqueKey, first.id)
	return batch
}

// spread derives each message's result from that of its batch, whose offsets are consecutive.
func (pc *pendingSend) spread() {
	ids := pc.sent.OffsetID
	for i, part := range pc.parts {
		part.sent = pc.sent
		if !pc.sent.Spooled {
			part.sent.Offset += int64(i)
		}
		part.sent.ID = part.id
		part.sent.OffsetID, ids, _ = strings.Cut(ids, ",")
	}
}

// AppendRequest implements remoting.Request: the frame of a send to pc.to.
func (pc *pendingSend) AppendRequest(dst []byte, opaque, flag int32) []byte {
	return append(pc.appendHeader(dst, opaque, flag), pc.body...)
}

// AppendHead implements remoting.GatherRequest. It never lends the caller's memory, because a call may end before its frame is written.
func (pc *pendingSend) AppendHead(dst []byte, opaque, flag int32) ([]byte, remoting.Borrowed) {
	switch {
	case len(pc.body) < remoting.MinBorrowed:
	case pc.merged != nil:
		return pc.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: pc.body, Return: pc.merged.Lend()}
	case pc.batch, pc.sysFlag&message.FlagCompressed != 0, cap(pc.buffer) > maxKeptBody && &pc.buffer[:1][0] == &pc.body[0]: // none of these is reused
		return pc.appendHeader(dst, opaque, flag), remoting.Borrowed{Bytes: pc.body}
	}
	return pc.AppendRequest(dst, opaque, flag), remoting.Borrowed{}
}

// appendHeader appends the frame without its body.
func (pc *pendingSend) appendHeader(dst []byte, opaque, flag int32) []byte {
	code := int32(protocol.ReqSendMessageV2)
	switch {
	case pc.code != 0:
		code = pc.code
	case pc.batch:
		code = protocol.ReqSendBatchMessage
	}
	at := len(dst)
	dst = protocol.BeginBinary(dst, code, protocol.LanguageGo, protocol.ServerVersion, opaque, flag|protocol.FlagLargeProperties, "")
	dst = pc.appendFields(pc.signed.AppendFields(dst))
	dst = protocol.EndBinary(dst, at)
	protocol.EndHead(dst, at, len(pc.body))
	return dst
}

// appendFields appends the header's fields, except for the credentials.
func (pc *pendingSend) appendFields(dst []byte) []byte {
	dst = protocol.AppendField(dst, "a", pc.group)
	dst = protocol.AppendField(dst, "b", pc.topic)
	dst = protocol.AppendField(dst, "c", message.TopicAutoCreate)
	dst = protocol.AppendIntField(dst, "d", cluster.DefaultQueues)
	dst = protocol.AppendIntField(dst, "e", int64(pc.to.ID))
	dst = protocol.AppendIntField(dst, "f", int64(pc.sysFlag))
	dst = protocol.AppendIntField(dst, "g", pc.born)
	dst = protocol.AppendIntField(dst, "h", int64(pc.m.Flag))
	dst = protocol.AppendField(dst, "i", pc.props)
	dst = protocol.AppendField(dst, "j", "0")
	dst = protocol.AppendField(dst, "k", "false")
	dst = protocol.AppendField(dst, "m", strconv.FormatBool(pc.batch))
	if pc.merged != nil {
		dst = pc.merged.AppendFields(dst)
	}
	return protocol.AppendField(dst, "n", pc.to.Name)
}

// request makes the request for an attempt to send pc to pc.to.
func (p *Producer) request(pc *pendingSend) remoting.Request {
	pc.signed = p.c.o.access.SignFields(pc.appendFields, pc.body)
	return pc
}
