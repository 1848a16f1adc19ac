package mapping

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// maxHeaderText bounds the headers that are stored a second time as ordinary properties. Larger ones are mostly stack traces.
const maxHeaderText = 1 << 10

const persistent = 2 // a delivery mode

// isPlain reports whether every client can read bytes as the name or value of a property.
func isPlain(b []byte) bool {
	return len(b) > 0 && len(b) <= maxHeaderText && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' }) && utf8.Valid(b)
}

func isHeaderProperty(name []byte) bool { return isPlain(name) && queues.IsUserProperty(name) }

// appendHeaderText appends a header as the value of a property. ok is false if it has no such form.
func appendHeaderText(dst []byte, v wire.Value) (_ []byte, ok bool) {
	if b, ok := v.Bytes(); ok && isPlain(b) {
		return append(dst, b...), true
	}
	if n, ok := v.Int64(); ok {
		return strconv.AppendInt(dst, n, 10), true
	}
	if f, ok := v.Float64(); ok {
		return strconv.AppendFloat(dst, f, 'g', -1, 64), true
	}
	if b, ok := v.Bool(); ok {
		return strconv.AppendBool(dst, b), true
	}
	return dst, false
}

// storedProperties returns the ordinary properties of a message: the encoded ones, the simple headers, and the message ID as a key.
// It also returns the names of the other headers.
func storedProperties(p wire.Properties) (_ []byte, others []string) {
	const namesBytes = 32
	b := make([]byte, 0, namesBytes+3*len(p.Bytes()))
	b = append(base64.StdEncoding.AppendEncode(append(b, sending.PropertyAMQP+"\x01"...), p.Bytes()), 2)
	if id, _ := p.Get(wire.MessageID).Bytes(); isPlain(id) && !bytes.ContainsRune(id, ' ') {
		b = message.AppendPropertyAt(b, 0, message.PropertyKeys, id)
	}
	for name, value := range p.Headers().All() {
		if with, ok := appendHeaderText(append(append(b, name...), 1), value); ok && isHeaderProperty(name) {
			b = append(with, 2)
		} else {
			others = append(others, string(name))
		}
	}
	return b, others
}

// MessageOf translates what a client has published.
func MessageOf(m *wire.BasicPublish, p wire.Properties, body []byte) (*queues.Message, error) {
	out := &queues.Message{Exchange: m.Exchange, RoutingKey: m.RoutingKey, Priority: p.Priority(), Body: body}
	if p.Has(wire.Expiration) {
		ms, err := strconv.ParseInt(p.Text(wire.Expiration), 10, 64)
		if err != nil || ms < 0 || ms > maxMillis {
			return nil, refuse(wire.PreconditionFailed, "invalid expiration '%s': it is a number of milliseconds from 0 to %d", p.Text(wire.Expiration), int64(maxMillis))
		}
		out.Expiration = &ms
	}
	for _, name := range []string{"CC", "BCC"} {
		keys, ok := p.Headers().Get(name).Array()
		if !ok && p.Headers().Has(name) {
			return nil, refuse(wire.PreconditionFailed, "invalid message: the header %s is no array", name)
		}
		for key := range keys.All() {
			if key, ok := key.Text(); ok && len(key) <= wire.MaxShortString {
				out.FurtherKeys = append(out.FurtherKeys, key)
			}
		}
		if name == "CC" {
			out.OpenKeys = len(out.FurtherKeys)
		}
	}
	out.Properties, out.FurtherHeaders = storedProperties(WithoutBlindCopies(p))
	return out, nil
}

// WithoutBlindCopies removes the header BCC, which no client gets.
func WithoutBlindCopies(p wire.Properties) wire.Properties {
	if !p.Headers().Has("BCC") {
		return p
	}
	return with(p, wire.Headers, wire.TableValue(p.Headers().Without("BCC")))
}

// with sets a property, unless the value does not fit it.
func with(p wire.Properties, which wire.Property, v wire.Value) wire.Properties {
	if changed, err := p.With(which, v); err == nil {
		return changed
	}
	return p
}

func withHeader(p wire.Properties, f wire.Field) wire.Properties {
	if changed, err := p.WithHeader(f.Name, f.Value); err == nil {
		return changed
	}
	return p
}

// Content is a message as a consumer gets it.
type Content struct {
	Exchange, RoutingKey string
	Properties           wire.Properties
	Body                 []byte
}

func short(s string) string { return s[:min(len(s), wire.MaxShortString)] }

// ContentOf translates a delivery.
func ContentOf(d *queues.Delivery) Content {
	c := Content{Exchange: short(d.Exchange), RoutingKey: short(d.RoutingKey), Properties: propertiesOf(&d.Message), Body: d.Body}
	if d.SysFlag&message.FlagCompressed != 0 {
		if plain, err := compress.Unpack(d.Body, d.SysFlag); err == nil {
			c.Body = plain
		} else {
			c.Properties = withHeader(c.Properties, text(queues.OwnPrefix+"STILL_COMPRESSED", err.Error()))
		}
	}
	if d.Waited > 0 {
		c.Properties = withHeader(c.Properties, delayHeader(d.Waited))
	}
	if len(d.Deaths) > 0 {
		c.Properties = withDeaths(c.Properties, d.Deaths)
	}
	if d.Attempts > 0 && d.Queue.Settings.DeliveryLimit != nil {
		c.Properties = withHeader(c.Properties, wire.Field{Name: "x-delivery-count", Value: wire.Int64Value(int64(d.Attempts))})
	}
	return c
}

// encodedProperties finds the properties that the publisher of a stored message has encoded.
func encodedProperties(stored []byte) (p wire.Properties, ok bool) {
	encoded, ok := message.Property(stored, sending.PropertyAMQP)
	if !ok {
		return p, false
	}
	raw, undecodable := base64.StdEncoding.AppendDecode(nil, encoded)
	p, err := wire.ParseProperties(raw)
	return p, err == nil && undecodable == nil
}

// propertiesOf returns the properties that the publisher has encoded, or makes some for a message of another protocol.
func propertiesOf(m *queues.Message) (p wire.Properties) {
	if encoded, ok := encodedProperties(m.Properties); ok {
		return encoded
	}
	var headers []wire.Field
	for name, value := range message.Properties(m.Properties) {
		switch {
		case string(name) == message.PropertyUniqueKey:
			p = with(p, wire.MessageID, wire.StringValue(string(value)))
		case len(name) <= wire.MaxShortString && (queues.IsUserProperty(name) || string(name) == message.PropertyKeys):
			headers = append(headers, text(string(name), string(value)))
		}
	}
	if len(headers) > 0 {
		p = with(p, wire.Headers, wire.TableValue(table(headers...)))
	}
	if m.Priority > 0 {
		p = with(p, wire.Priority, wire.Uint8Value(m.Priority))
	}
	return with(p, wire.DeliveryMode, wire.Uint8Value(persistent))
}

// delayHeader tells a consumer that a message was delayed. Older clients read only an integer of 32 bits there.
func delayHeader(ms int64) wire.Field {
	if ms > math.MaxInt32 {
		return wire.Field{Name: graph.DelayHeader, Value: wire.Int64Value(-ms)}
	}
	return wire.Field{Name: graph.DelayHeader, Value: wire.Int32Value(int32(-ms))}
}

// withDeaths adds the headers by which RabbitMQ tells the history of a dead letter.
func withDeaths(p wire.Properties, deaths []queues.Death) wire.Properties {
	describe := func(prefix string, d *queues.Death) {
		for _, f := range []wire.Field{text(prefix+"exchange", d.Exchange), text(prefix+"queue", d.Queue), text(prefix+"reason", string(d.Reason))} {
			p = withHeader(p, f)
		}
	}
	var entries []wire.Value
	for i := range deaths {
		d := &deaths[i]
		keys := []wire.Value{wire.StringValue(d.RoutingKey)}
		for _, key := range d.OpenKeys {
			keys = append(keys, wire.StringValue(key))
		}
		fields := []wire.Field{
			{Name: "count", Value: wire.Int64Value(d.Count)}, text("reason", string(d.Reason)), text("queue", d.Queue),
			{Name: "time", Value: wire.TimestampValue(uint64(max(d.Time, 0) / 1000))}, text("exchange", d.Exchange),
			{Name: "routing-keys", Value: array(keys...)},
		}
		if d.Expiration != nil {
			fields = append(fields, text("original-expiration", strconv.FormatInt(*d.Expiration, 10)))
		}
		entries = append(entries, wire.TableValue(table(fields...)))
		if d.First {
			describe("x-first-death-", d)
		}
	}
	describe("x-last-death-", &deaths[0])
	return withHeader(p.Without(wire.Expiration), wire.Field{Name: "x-death", Value: array(entries...)})
}

// array encodes values that are known to be valid.
func array(values ...wire.Value) wire.Value {
	a, _ := wire.NewArray(values...)
	return wire.ArrayValue(a)
}

// table encodes fields that are known to be valid.
func table(fields ...wire.Field) wire.Table {
	t, _ := wire.NewTable(fields...)
	return t
}

func text(name, value string) wire.Field {
	return wire.Field{Name: name, Value: wire.StringValue(value)}
}
