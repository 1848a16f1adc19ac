package wire

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
)

// Property identifies a property of a message.
type Property uint8

// The properties in the order of their encoding. Those without a comment are a [KindString] of at most [MaxShortString] bytes.
const (
	ContentType Property = iota
	ContentEncoding
	Headers      // KindTable
	DeliveryMode // KindUint8; 2 means persistent
	Priority     // KindUint8
	CorrelationID
	ReplyTo
	Expiration
	MessageID
	Timestamp // KindTimestamp
	Type
	UserID
	AppID
	ClusterID
	propertyCount
)

const flagBytes = 2

var propertyNames = [propertyCount]string{
	"content-type", "content-encoding", "headers", "delivery-mode", "priority", "correlation-id", "reply-to", "expiration", "message-id",
	"timestamp", "type", "user-id", "app-id", "cluster-id",
}

// noProperties is the encoding of the zero Properties.
var noProperties [flagBytes]byte

// String returns the name in the specification, such as "reply-to".
func (p Property) String() string {
	if p >= propertyCount {
		return "property " + strconv.Itoa(int(p))
	}
	return propertyNames[p]
}

// flag returns the bit that says that p is present. RabbitMQ ignores the two lowest bits, which belong to no property.
func (p Property) flag() uint16 {
	if p >= propertyCount {
		return 0
	}
	return 0x8000 >> p
}

func (p Property) kind() Kind {
	switch p {
	case Headers:
		return KindTable
	case DeliveryMode, Priority:
		return KindUint8
	case Timestamp:
		return KindTimestamp
	}
	return KindString
}

// cut splits the value of p off b.
func (p Property) cut(b []byte) (Value, []byte, *Error) {
	if kind := p.kind(); kind != KindString {
		return cutValue(b, kind)
	}
	data, rest, err := cutSized(b, 1)
	return Value{kind: KindString, data: data}, rest, err
}

// Properties is the valid properties of a message in their encoded form.
type Properties struct{ raw []byte }

// ParseProperties validates b, which is the flags and the values that they announce. The result refers to b.
func ParseProperties(b []byte) (Properties, error) {
	if len(b) < flagBytes {
		return Properties{}, malformed("the properties have %d bytes, their flags alone have %d", len(b), flagBytes)
	}
	flags, rest := binary.BigEndian.Uint16(b), b[flagBytes:]
	for which := range propertyCount {
		if flags&which.flag() == 0 {
			continue
		}
		v, after, err := which.cut(rest)
		if err != nil {
			return Properties{}, malformed("the property %v needs more than the %d bytes that are left", which, len(rest))
		}
		if which == Headers {
			if err := checkFields(v.data, KindTable, 1); err != nil {
				return Properties{}, err
			}
		}
		rest = after
	}
	if len(rest) > 0 {
		return Properties{}, malformed("the properties have %d bytes after their last value", len(rest))
	}
	return Properties{slices.Clip(b)}, nil
}

// Bytes returns what [ParseProperties] accepts. The caller must not change it.
func (p Properties) Bytes() []byte {
	if p.raw == nil {
		return noProperties[:]
	}
	return p.raw
}

// Clone returns properties that do not refer to the bytes of p.
func (p Properties) Clone() Properties { return Properties{bytes.Clone(p.raw)} }

func (p Properties) flags() uint16 { return binary.BigEndian.Uint16(p.Bytes()) }

// Has reports whether a property is present. A present one may be empty.
func (p Properties) Has(which Property) bool { return p.flags()&which.flag() != 0 }

// from returns the encoded values of which and of the properties after it.
func (p Properties) from(which Property) []byte {
	flags, rest := p.flags(), p.Bytes()[flagBytes:]
	for earlier := range which {
		if flags&earlier.flag() != 0 {
			_, rest, _ = earlier.cut(rest)
		}
	}
	return rest
}

// Get returns a property without allocating, or the zero [Value] if it is absent.
func (p Properties) Get(which Property) Value {
	if !p.Has(which) {
		return Value{}
	}
	v, _, _ := which.cut(p.from(which))
	return v
}

// Text returns a copy of a text property, or "" if it is absent.
func (p Properties) Text(which Property) string {
	text, _ := p.Get(which).Text()
	return text
}

// Headers returns the headers, or an empty table if they are absent.
func (p Properties) Headers() Table { return tableOf(p.Get(Headers).data) }

// DeliveryMode returns the delivery mode, or 0 if it is absent.
func (p Properties) DeliveryMode() uint8 { return uint8(p.Get(DeliveryMode).bits) }

// Priority returns the priority, or 0 if it is absent.
func (p Properties) Priority() uint8 { return uint8(p.Get(Priority).bits) }

// With returns a copy of p in which a property is v. It fails if v does not have the property's kind, or is too long.
func (p Properties) With(which Property, v Value) (Properties, error) {
	switch {
	case which >= propertyCount:
		return Properties{}, Errorf(InternalError, 0, "unknown %v", which)
	case v.kind != which.kind():
		return Properties{}, Errorf(InternalError, 0, "the property %v has the type %q, not %q", which, byte(which.kind()), byte(v.kind))
	case v.kind == KindString && len(v.data) > MaxShortString:
		return Properties{}, Errorf(InternalError, 0, "the property %v has %d bytes, the limit is %d", which, len(v.data), MaxShortString)
	}
	return p.replace(which, v), nil
}

// WithHeader returns a copy of p whose headers are changed by [Table.With].
func (p Properties) WithHeader(name string, v Value) (Properties, error) {
	headers, err := p.Headers().With(name, v)
	if err != nil {
		return Properties{}, err
	}
	return p.replace(Headers, TableValue(headers)), nil
}

// Without returns p without a property. It copies p only if the property is present.
func (p Properties) Without(which Property) Properties {
	if !p.Has(which) {
		return p
	}
	return p.replace(which, Value{})
}

// replace sets a property, or removes it if v is the zero Value.
func (p Properties) replace(which Property, v Value) Properties {
	const maxFixedBytes = 8 // a timestamp; a length is shorter
	old := p.Bytes()
	raw := append(make([]byte, 0, len(old)+len(v.data)+maxFixedBytes), old[:len(old)-len(p.from(which))]...)
	flags := p.flags() | which.flag()
	switch v.kind {
	case 0:
		flags &^= which.flag()
	case KindString:
		raw = append(append(raw, byte(len(v.data))), v.data...)
	default:
		raw = appendValue(raw, v)
	}
	binary.BigEndian.PutUint16(raw, flags)
	return Properties{append(raw, p.from(which+1)...)}
}
