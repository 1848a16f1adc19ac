package stomp

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

// textProperties are the headers that stand for a text property of AMQP. persistent, priority and timestamp stand for the others.
var textProperties = []textProperty{
	{"content-type", wire.ContentType}, {"content-encoding", wire.ContentEncoding}, {"correlation-id", wire.CorrelationID}, {"reply-to", wire.ReplyTo},
	{"expiration", wire.Expiration}, {"amqp-message-id", wire.MessageID}, {"type", wire.Type}, {"user-id", wire.UserID}, {"app-id", wire.AppID},
}

type textProperty struct {
	header   string
	property wire.Property
}

// frameHeaders describe a frame and not its message. No message keeps them, so a publisher cannot forge them.
var frameHeaders = []string{"destination", "content-length", "receipt", "transaction", "subscription", "message-id", "ack", "redelivered"}

const persistentMode = 2

// number reads a header that is an integer. An absent one is 0.
func (r *request) number(name string, least, most int64) (int64, error) {
	text, found := r.Get(name)
	if !found {
		return 0, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		return 0, misspelt("Invalid header", "'%s' is %.40q, and must be an integer from %d to %d", name, text, least, most)
	}
	return n, nil
}

// flag reads a header that is true or false. Any other value counts as absent.
func (r *request) flag(name string, otherwise bool) bool {
	text, _ := r.Get(name)
	return strings.EqualFold(text, "true") || otherwise && !strings.EqualFold(text, "false")
}

// properties translates the headers of a SEND.
func (r *request) properties() (p wire.Properties, err error) {
	var fields []wire.Field
	for _, h := range r.Headers {
		var n int64
		switch i := slices.IndexFunc(textProperties, func(t textProperty) bool { return t.header == h.Name }); {
		case len(h.Name) > wire.MaxShortString || i >= 0 && len(h.Value) > wire.MaxShortString:
			err = misspelt("Invalid header", "'%.40s' is too long: names, and the values of properties, may have %d bytes", h.Name, wire.MaxShortString)
		case i >= 0:
			p, err = p.With(textProperties[i].property, wire.StringValue(h.Value))
		case h.Name == "persistent":
			if r.flag(h.Name, false) {
				p, err = p.With(wire.DeliveryMode, wire.Uint8Value(persistentMode))
			}
		case h.Name == "priority":
			if n, err = r.number(h.Name, 0, math.MaxUint8); err == nil {
				p, err = p.With(wire.Priority, wire.Uint8Value(uint8(n)))
			}
		case h.Name == "timestamp":
			if n, err = r.number(h.Name, 0, math.MaxInt64); err == nil {
				p, err = p.With(wire.Timestamp, wire.TimestampValue(uint64(n)))
			}
		case h.Name == "message-id":
			err = misspelt("Invalid header", "'message-id' is not allowed on 'SEND': use amqp-message-id")
		case !slices.Contains(frameHeaders, h.Name):
			fields = append(fields, wire.Field{Name: h.Name, Value: wire.StringValue(h.Value)})
		}
		if err != nil {
			return p, err
		}
	}
	headers, err := wire.NewTable(fields...)
	if err != nil {
		return p, err
	}
	return p.With(wire.Headers, wire.TableValue(headers))
}

// appendHeaders translates the properties of a message. Of its AMQP headers, only strings and integers have a form in STOMP.
func appendHeaders(dst []frame.Header, p wire.Properties) []frame.Header {
	for _, t := range textProperties {
		value, ok := p.Get(t.property).Text()
		if k, known := kindOf(value); t.property == wire.ReplyTo && (!known || k == toTempQueue) {
			value = string(toReplyQueue) + value
		}
		if ok {
			dst = append(dst, header(t.header, value))
		}
	}
	if p.DeliveryMode() == persistentMode {
		dst = append(dst, header("persistent", "true"))
	}
	if p.Has(wire.Priority) {
		dst = append(dst, header("priority", strconv.Itoa(int(p.Priority()))))
	}
	if seconds, ok := p.Get(wire.Timestamp).Timestamp(); ok {
		dst = append(dst, header("timestamp", strconv.FormatUint(seconds, 10)))
	}
	own := len(dst)
	for name, value := range p.Headers().All() {
		h := frame.Header{Name: string(name)}
		if n, ok := value.Int64(); ok {
			h.Value = strconv.FormatInt(n, 10)
		} else if value.Kind() == wire.KindString {
			h.Value, _ = value.Text()
		} else {
			continue
		}
		forged := h.Name == "user-id" // only the property is checked
		if !forged && !slices.Contains(frameHeaders, h.Name) && !slices.ContainsFunc(dst[:own], func(o frame.Header) bool { return o.Name == h.Name }) {
			dst = append(dst, h)
		}
	}
	return dst
}
