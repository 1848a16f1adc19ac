package amqporacle

import (
	"bytes"
	"fmt"
	"math"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// typedValues has a value of each type that RabbitMQ passes on.
var typedValues = []any{
	true, wire.Int8Value(-8), wire.Uint8Value(200), wire.Int16Value(-16), wire.Uint16Value(60_000), -32, wire.Uint32Value(math.MaxUint32),
	wire.Int64Value(math.MinInt64), wire.Float32Value(0.25), wire.Float64Value(-1e100), wire.DecimalValue(2, 314), wire.TimestampValue(1_700_000_000),
	"", "two\nlines", "\x01\x02\xff", wire.BytesValue([]byte{0, 255}), wire.VoidValue(), []any{}, []any{1, "a", []any{false}},
	fields{}, fields{{Name: "inner", Value: wire.Int64Value(1)}},
}

func publish(p *player, ch *channel) {
	m := &wire.BasicPublish{RoutingKey: p.queueName(), Mandatory: p.chance(0.4)}
	switch {
	case p.theme.exchanges == 0 || p.chance(0.15):
	case p.chance(0.05):
		m.Exchange, m.RoutingKey = shared, p.prefix
	default:
		m.Exchange, m.RoutingKey = p.exchangeName(), pick(p, routingKeys...)
	}
	if t := ch.transaction; t != nil && t.refuses {
		return // the message would race with those that come back
	} else if t != nil && t.published != nil && p.theme.cascades {
		m.RoutingKey = t.published.RoutingKey // the dead letters of two queues would race
	}
	body := fmt.Append(nil, "m", len(p.steps))
	if p.chance(0.03) {
		body = bytes.Repeat(body, pick(p, 0, 0, 100, 60_000))
	}
	p.doMessage(ch, amqptest.Message{Method: m, Properties: p.properties(ch, m), Body: body})
}

func (p *player) properties(ch *channel, m *wire.BasicPublish) (all wire.Properties) {
	maybe := func(share float64, which wire.Property, values ...any) {
		if p.chance(share) {
			all = must(all.With(which, valueOf(pick(p, values...))))
		}
	}
	share := pick(p, 0, 0, 0, 0, 0.2, 0.9)
	for _, which := range []wire.Property{wire.ContentType, wire.ContentEncoding, wire.CorrelationID, wire.ReplyTo, wire.MessageID, wire.Type, wire.AppID, wire.ClusterID} {
		maybe(share, which, "", "a", "ü b")
	}
	maybe(share, wire.Timestamp, wire.TimestampValue(0), wire.TimestampValue(1_700_000_000))
	maybe(share, wire.UserID, "guest")
	maybe(share, wire.Expiration, fmt.Sprint(never))
	maybe(0.3, wire.DeliveryMode, wire.Uint8Value(1), wire.Uint8Value(2), wire.Uint8Value(2))
	maybe(p.theme.odd/4, wire.DeliveryMode, wire.Uint8Value(0))
	maybe(p.theme.odd/4, wire.UserID, "other", "")
	maybe(p.theme.odd/4, wire.Expiration, "", "-1", "1.5", "soon", "999999999999999")
	if ch.transaction == nil && !p.theme.quorum { // a consumer may or may not get the first message before the second is there
		maybe(0.4, wire.Priority, wire.Uint8Value(0), wire.Uint8Value(1), wire.Uint8Value(2), wire.Uint8Value(3), wire.Uint8Value(200))
	}
	// RabbitMQ notices only later that a message with a higher priority has expired.
	q := p.queueOf(ch, m.RoutingKey)
	if p.theme.cascades && q != nil && q.isLimited() && hasRoomForOne(q.Arguments) && !q.isQuorum() && !q.Arguments.Has("x-max-priority") {
		maybe(0.25, wire.Expiration, "0")
	}
	if f := p.headers(m, share); len(f) > 0 || p.chance(0.05) {
		maybe(1, wire.Headers, f)
	}
	return all
}

func (p *player) headers(m *wire.BasicPublish, share float64) (f fields) {
	for _, name := range []string{"one", "x-two", "TAGS", "DELAY", "ü b"} { // MetaQ has properties with the names in capitals
		f.maybe(p, share/2, name, typedValues...)
	}
	if p.theme.exchanges == 0 {
		return f
	}
	for _, name := range []string{"CC", "BCC"} {
		key := pick(p, routingKeys...)
		if m.Exchange == "" {
			key = p.queueName()
		}
		f.maybe(p, 0.2, name, []any{key}, []any{key, key}, []any{"b", 1, key}, []any{})
		f.maybe(p, p.theme.odd/8, name, key)
	}
	return append(f, p.matchedHeaders()...)
}

const directReplyTo = "amq.rabbitmq.reply-to"

// requestReply takes the next step of a direct reply: a consumer of replies, a request, or its reply.
func requestReply(p *player, ch *channel) {
	for _, other := range p.channels() {
		if c := other.consumer; c != nil && c.Queue == directReplyTo && p.requester == "" {
			ch = other
		}
	}
	switch {
	case ch.transaction != nil:
	case p.requester != "":
		p.doMessage(ch, amqptest.Message{Method: &wire.BasicPublish{RoutingKey: p.requester}, Body: []byte("reply")})
		p.requester = ""
	case ch.consumer == nil && p.chance(0.9):
		ch.consumer = &consumer{BasicConsume: wire.BasicConsume{Queue: directReplyTo, NoAck: !p.isOdd()}}
		p.do(ch, new(ch.consumer.BasicConsume))
	default:
		request := must(wire.Properties{}.With(wire.ReplyTo, wire.StringValue(directReplyTo)))
		p.doMessage(ch, amqptest.Message{Method: &wire.BasicPublish{RoutingKey: p.queueName()}, Properties: request, Body: []byte("request")})
	}
}

func selectMode(p *player, ch *channel) {
	switch {
	case (ch.confirms || ch.transaction != nil) && !p.chance(0.2):
	case p.chance(0.6):
		p.do(ch, &wire.ConfirmSelect{NoWait: p.chance(0.2)})
	default:
		p.do(ch, &wire.TxSelect{})
	}
}

func endTransaction(p *player, ch *channel) {
	for _, other := range p.channels() {
		if t := other.transaction; t != nil && (t.published != nil || len(t.settled) > 0) {
			ch = other
		}
	}
	if t := ch.transaction; t != nil && t.outdated {
		p.do(ch, &wire.TxRollback{})
	} else if t != nil || p.isOdd() {
		p.do(ch, pick[wire.Method](p, &wire.TxCommit{}, &wire.TxCommit{}, &wire.TxRollback{}))
	}
}

func closeChannel(p *player, ch *channel) { p.do(ch, &wire.ChannelClose{Code: wire.ReplySuccess}) }

// endConnection closes the connection, or sends a method for which the server does.
func endConnection(p *player, ch *channel) {
	for _, other := range ch.channels[1:] {
		if other != ch && (other.consumer != nil || len(other.held()) > 0) {
			return // the channels close in any order
		}
	}
	closing := &wire.ConnectionClose{Code: wire.ReplySuccess}
	m := pick[wire.Method](p, closing, closing, closing, &wire.ChannelOpen{}, &wire.ChannelFlow{}, &wire.BasicQos{PrefetchSize: 1}, &wire.BasicRecover{},
		&wire.BasicPublish{Immediate: true}, &wire.BasicGetEmpty{})
	if c := ch.consumer; c != nil && p.chance(0.3) {
		m = &wire.BasicConsume{Queue: pick(p, c.Queue, p.queueName()), ConsumerTag: c.ConsumerTag}
	}
	p.do(ch, m)
}
