package amqp

import (
	"errors"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// maxUnfinishedSizes bounds the incomplete and uncommitted messages of a connection, as a multiple of max-message-bytes.
const maxUnfinishedSizes = 16

// messageOverhead is about what a message takes in memory besides its frames.
const messageOverhead = 1 << 10

// incoming is the message that a channel is reading.
type incoming struct {
	active     bool // basic.publish has come
	method     wire.BasicPublish
	header     *frontend.Frame     // nil until it has come
	unfinished *memory.Reservation // the connection's, which has reserved bytes for the message
	reserved   int64
	batch      *memoryBatch // of a small message, in place of reserved
	content    wire.ContentHeader
	body       []byte
}

func (in *incoming) release() {
	if in.header != nil {
		in.header.Release()
	}
	in.unfinished.Give(in.reserved)
	in.batch.leave()
	*in = incoming{}
}

// finish moves the message's memory from the connection to its own request.
func (in *incoming) finish() {
	if in.reserved > 0 {
		in.header.Memory.Add(in.reserved)
		in.unfinished.Give(in.reserved)
		in.reserved = 0
	}
}

func (ch *channel) expectsHeader() bool { return ch.incoming.active && ch.incoming.header == nil }

func (ch *channel) beginPublish(m *wire.BasicPublish) error {
	if m.Immediate {
		return refuse(wire.NotImplemented, "immediate=true")
	}
	ch.incoming = incoming{active: true, method: *m}
	return nil
}

// readHeader takes the frame, and reserves the memory of the whole message.
func (ch *channel) readHeader(raw frontend.Frame, payload []byte) (err error) {
	in, limit := &ch.incoming, ch.conn.server.opts.Listener.Gateway.Catalog().Config().MaxMessageBytes
	in.header = &raw
	if in.content, err = wire.ParseContentHeader(payload); err != nil {
		return err
	}
	size := in.content.BodySize
	if size > uint64(limit) {
		return refuse(wire.PreconditionFailed, "message size %d is larger than configured max size %d (max-message-bytes)", size, limit)
	}
	if bytes := frameCopies*(int64(size)+int64(len(payload))) + messageOverhead; bytes > memory.Free/2 || ch.transaction != nil {
		err = ch.reserve(bytes, limit)
	} else {
		in.batch, err = ch.conn.joinBatch(bytes)
	}
	if errors.Is(err, memory.ErrExhausted) {
		return refuse(wire.ResourceError, "%v", err)
	}
	if err == nil && size == 0 {
		return ch.finishMessage()
	}
	return err
}

// reserve takes the memory of the incoming message.
func (ch *channel) reserve(bytes int64, maxMessageBytes int) error {
	in, held := &ch.incoming, ch.conn.unfinished
	if limit := int64(maxMessageBytes) * maxUnfinishedSizes; held.Bytes()+bytes > frameCopies*limit {
		return refuse(wire.PreconditionFailed, "the incomplete and uncommitted messages of a connection may have %d bytes, which is %d times max-message-bytes",
			limit, maxUnfinishedSizes)
	}
	in.header.Memory.Give(in.header.Memory.Bytes())
	if err := held.Take(ch.conn.ContextUntilDisconnect(), bytes); err != nil {
		return err
	}
	in.unfinished, in.reserved = held, bytes
	held.Transfer(int(bytes / frameCopies)) // a client that stalls loses its connection if others need the memory
	return nil
}

// readBody serves any frame of content that readHeader does not.
func (ch *channel) readBody(f wire.Frame) error {
	in := &ch.incoming
	switch {
	case ch.ended:
		return nil
	case f.Type != wire.FrameBody || in.header == nil:
		return refuse(wire.UnexpectedFrame, "unexpected content: a message is basic.publish, one header, and its body")
	case uint64(len(in.body)+len(f.Payload)) > in.content.BodySize:
		return refuse(wire.UnexpectedFrame, "the body has more than the %d bytes that its header states", in.content.BodySize)
	case uint64(len(f.Payload)) == in.content.BodySize:
		in.body = f.Payload
	case in.body == nil:
		in.body = append(make([]byte, 0, in.content.BodySize), f.Payload...)
	default:
		in.body = append(in.body, f.Payload...)
	}
	if uint64(len(in.body)) < in.content.BodySize {
		return nil
	}
	return ch.finishMessage()
}

// publication is a complete message with its destinations.
type publication struct {
	incoming
	routed queues.Routed
}

func (ch *channel) finishMessage() error {
	in := &ch.incoming
	if name, ok := in.content.Properties.Get(wire.UserID).Text(); ok && name != ch.conn.user {
		return refuse(wire.PreconditionFailed, "user_id property set to '%s' but authenticated user was '%s'", name, ch.conn.user)
	}
	properties, err := ch.withReplyQueue(in.content.Properties)
	if err != nil {
		return err
	}
	m, err := mapping.MessageOf(&in.method, properties, in.body)
	if err != nil {
		return err
	}
	routed, err := ch.openPublisher().Route(m)
	if err != nil {
		return err
	}
	p := &publication{*in, routed}
	*in = incoming{}
	if ch.transaction != nil {
		return ch.transaction.add(p)
	}
	var tag uint64
	if ch.confirms {
		ch.published++
		tag = ch.published
	}
	p.finish()
	ch.returnIfUnroutable(p)
	ch.publisher.Publish(p.routed, func(err error) {
		p.release()
		ch.report(tag, err)
	})
	return nil
}

func (ch *channel) openPublisher() *queues.Publisher {
	if ch.publisher == nil {
		ch.publisher = ch.conn.client.NewPublisher(ch.conn.work)
		ch.publisher.WaitForSpace(func(why error) bool { return ch.conn.reportBlocked(ch.number, why) })
	}
	return ch.publisher
}

func (ch *channel) returnIfUnroutable(p *publication) {
	if !p.method.Mandatory || !p.routed.IsUnrouted() {
		return
	}
	returned := &wire.BasicReturn{Code: wire.NoRoute, Text: wire.NoRoute.String(), Exchange: p.method.Exchange, RoutingKey: p.method.RoutingKey}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if !ch.closed {
		ch.conn.out.add(false, func(b []byte) []byte {
			return wire.AppendContent(appendMethod(b, ch.number, returned), ch.number, mapping.WithoutBlindCopies(p.content.Properties), p.body, ch.conn.frameMax)
		})
	}
}

// report tells the client the result of a message. A tag of 0 says that the channel has no confirms.
func (ch *channel) report(tag uint64, err error) {
	switch isFull := errors.Is(err, queues.ErrFull); {
	case tag == 0 && (err == nil || isFull):
	case err == nil:
		ch.mu.Lock()
		defer ch.mu.Unlock()
		if !ch.closed {
			ch.conn.out.confirm(ch.number, tag)
		}
	case tag != 0 && (isFull || mapping.ErrorOf(err, 0).Code.ClosesConnection()): // the client may repeat it
		ch.send(&wire.BasicNack{DeliveryTag: tag, Requeue: true})
	default:
		ch.failLater(err, wire.IDBasicPublish)
	}
}
