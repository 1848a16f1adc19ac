package batch

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/retention"
	"github.com/metaqio/metaq/message"
)

// These are part of the on-disk format.
const (
	hashedKey     = orderkey.EncodedPrefix + "sha256:" // begins the KEYS of a key that is too large
	largeKey      = encodedHeader + "KEY"              // names the property that has such a key in Base64
	encodedHeader = sending.EncodedPrefix              // with its index, names the property of a header that is not plain text
	ownPrefix     = "METAQ_"
)

var b64 = base64.StdEncoding.Strict()

// Record is a message as Kafka's clients see it. A nil key or value is null.
type Record struct {
	Key, Value []byte
	Headers    []Header
}

// Header is a header of a Kafka record. A nil value is null.
type Header struct{ Name, Value []byte }

// hidden reports whether a property is the broker's, or is shown in another way than as a header.
func hidden(name []byte) bool {
	return string(name) != message.PropertyTags && sending.Reserved(name) || string(name) == retention.PropertyEmpty
}

// inert reports whether a property of this name leaves the delivery of its message unchanged.
func inert(name []byte) bool {
	return !hidden(name) && !bytes.HasPrefix(name, []byte(ownPrefix)) && string(name) != sending.PropertyStartDeliverTime
}

// appendProperties appends the properties of a record. With fifo, its key is also its message group.
func (r *Record) appendProperties(dst []byte, fifo bool) []byte {
	if r.Key != nil {
		start := len(dst)
		if dst = appendKey(dst, orderkey.Encode(r.Key), fifo); len(dst)-start > message.MaxProperties {
			sum := sha256.Sum256(r.Key)
			dst = appendKey(dst[:start], b64.AppendEncode([]byte(hashedKey), sum[:]), fifo)
			dst = appendProperty(dst, largeKey, b64.AppendEncode(nil, r.Key))
		}
	}
	if r.Value != nil && len(r.Value) == 0 {
		dst = appendProperty(dst, retention.PropertyEmpty, "true")
	}
	repeated := r.repeated()
	for i, h := range r.Headers {
		if orderkey.IsPlain(h.Name) && orderkey.IsPlain(h.Value) && inert(h.Name) && !repeated(i) {
			dst = appendProperty(dst, h.Name, h.Value)
			continue
		}
		dst = append(strconv.AppendInt(append(dst, encodedHeader...), int64(i), 10), 1)
		dst = append(b64.AppendEncode(dst, h.Name), ':')
		if h.Value == nil {
			dst = append(dst, '-')
		}
		dst = append(b64.AppendEncode(dst, h.Value), 2)
	}
	return dst
}

func appendKey(dst, key []byte, fifo bool) []byte {
	dst = appendProperty(dst, message.PropertyKeys, key)
	if fifo {
		dst = appendProperty(dst, message.PropertyShardingKey, key)
	}
	return dst
}

func appendProperty[N, V string | []byte](dst []byte, name N, value V) []byte {
	return append(append(append(append(dst, name...), 1), value...), 2)
}

// repeated returns a function that reports whether a later header has the same name. The last one counts for Kafka's clients, so it gets the name.
func (r *Record) repeated() func(i int) bool {
	var last map[string]int
	if len(r.Headers) > 16 {
		last = make(map[string]int, len(r.Headers))
		for i, h := range r.Headers {
			last[string(h.Name)] = i
		}
	}
	return func(i int) bool {
		name := r.Headers[i].Name
		if last != nil {
			return last[string(name)] != i
		}
		return slices.ContainsFunc(r.Headers[i+1:], func(h Header) bool { return bytes.Equal(h.Name, name) })
	}
}

// Set fills the record from a message's body and properties. It reuses the memory of the headers, and keeps references to its arguments.
func (r *Record) Set(body, properties []byte) {
	*r = Record{Headers: r.Headers[:0]}
	if len(body) > 0 {
		r.Value = body
	}
	var group []byte
	for name, value := range message.Properties(properties) {
		switch string(name) {
		case message.PropertyUniqueKey:
		case message.PropertyKeys:
			r.Key = orderkey.Decode(value)
		case largeKey:
			if key, err := b64.AppendDecode(nil, value); err == nil && bytes.HasPrefix(r.Key, []byte(hashedKey)) {
				r.Key = key
			} else {
				r.Headers = append(r.Headers, Header{name, value})
			}
		case message.PropertyShardingKey:
			group = value
		case retention.PropertyEmpty:
			if r.Value == nil {
				r.Value = []byte{}
			}
		default:
			if !hidden(name) {
				r.Headers = append(r.Headers, decodeHeader(name, value))
			}
		}
	}
	if r.Key == nil {
		r.Key = group
	}
}

func decodeHeader(name, value []byte) Header {
	asIs := Header{name, value}
	if !bytes.HasPrefix(name, []byte(encodedHeader)) {
		return asIs
	}
	name, value, found := bytes.Cut(value, []byte(":"))
	name, err := b64.AppendDecode([]byte{}, name)
	if !found || err != nil {
		return asIs
	}
	if string(value) == "-" {
		return Header{name, nil}
	}
	if value, err = b64.AppendDecode([]byte{}, value); err != nil {
		return asIs
	}
	return Header{name, value}
}
