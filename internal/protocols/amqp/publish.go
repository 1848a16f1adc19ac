package amqp

import (
	"errors"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// incoming is the message that a channel is reading.
type incoming struct {
	active  bool // basic.publish has come
	method  wire.BasicPublish
	header  *frontend.Frame // nil until it has come; its reservation covers the whole message
	content wire.ContentHeader
	body    []byte
}

func (in *incoming) release() {
	if in.header != nil {
		in.header.Release()
	}
	*in = incoming{}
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
	if size == 0 {
		return ch.finishMessage()
	}
	if err := raw.Memory.Take(ch.conn.ContextUntilDisconnect(), frameCopies*int64(size)); errors.Is(err, memory.ErrExhausted) {
		return refuse(wire.ResourceError, "%v", err)
	} else if err != nil {
		return err
	}
	raw.Memory.Transfer(int(size))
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
	in.header.Memory.Transferred()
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
	if ch.publisher == nil {
		ch.publisher = ch.conn.client.NewPublisher(ch.conn.work)
	}
	routed, err := ch.publisher.Route(m)
	if err != nil {
		return err
	}
	p := &publication{*in, routed}
	*in = incoming{}
	if ch.transaction != nil {
		return ch.transaction.add(p, ch.conn.server.opts.Listener.Gateway.Catalog().Config().MaxMessageBytes)
	}
	var tag uint64
	if ch.confirms {
		ch.published++
		tag = ch.published
	}
	ch.publish(p, func(err error) { ch.report(tag, err) })
	return nil
}

// publish returns a message that has no destination, and stores any other.
func (ch *channel) publish(p *publication, done func(error)) {
	if p.method.Mandatory && p.routed.IsEmpty() {
		returned := &wire.BasicReturn{Code: wire.NoRoute, Text: wire.NoRoute.String(), Exchange: p.method.Exchange, RoutingKey: p.method.RoutingKey}
		ch.mu.Lock()
		if !ch.closed {
			ch.conn.out.add(false, func(b []byte) []byte {
				return wire.AppendContent(appendMethod(b, ch.number, returned), ch.number, p.content.Properties, p.body, ch.conn.frameMax)
			})
		}
		ch.mu.Unlock()
	}
	ch.publisher.Publish(p.routed, func(err error) {
		p.release()
		done(err)
	})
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
		ch.send(&wire.BasicNack{DeliveryTag: tag})
	default:
		ch.failLater(err, wire.IDBasicPublish)
	}
}
