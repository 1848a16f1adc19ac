package wire

import (
	"cmp"
	"encoding/binary"
)

const methodIDBytes = 4

// Method is a pointer to one of the method structs, such as [*BasicPublish]. The structs leave out reserved fields.
type Method interface {
	// ID returns the class and number of the method.
	ID() MethodID
	fields(c *codec)
}

// Decoder decodes methods, and reuses its memory for basic.publish, basic.deliver and basic.ack. It allocates for those only a string that
// differs from the one in the previous method of that type. The zero value is ready for use by one goroutine.
type Decoder struct {
	codec   codec
	publish BasicPublish
	deliver BasicDeliver
	ack     BasicAck
}

// Method decodes the payload of a method frame. The next call may overwrite the result; copy the struct to keep it.
func (d *Decoder) Method(payload []byte) (Method, error) {
	if len(payload) < methodIDBytes {
		return nil, Errorf(FrameError, 0, "method frame has a payload of %d bytes, the minimum is %d", len(payload), methodIDBytes)
	}
	id := MethodID(binary.BigEndian.Uint32(payload))
	m := d.target(id)
	if m == nil {
		return nil, Errorf(CommandInvalid, id, "unknown %v", id)
	}
	c := &d.codec
	*c = codec{buf: payload[methodIDBytes:], decoding: true, method: id}
	m.fields(c)
	if len(c.buf) > 0 {
		c.failLength("%v has %d bytes after its last field", id, len(c.buf))
	}
	c.buf = nil // an idle connection must not keep its last frame in memory
	if err := cmp.Or(c.err, c.invalid); err != nil {
		return nil, err
	}
	return m, nil
}

// target returns the struct to decode into, or nil if id is unknown.
func (d *Decoder) target(id MethodID) Method {
	switch id {
	case IDBasicPublish:
		return &d.publish
	case IDBasicDeliver:
		return &d.deliver
	case IDBasicAck:
		return &d.ack
	}
	if known, ok := methods[id]; ok {
		return known.create()
	}
	return nil
}

// ParseMethod decodes the payload of a method frame into a new struct.
func ParseMethod(payload []byte) (Method, error) { return new(Decoder).Method(payload) }

// AppendMethod appends m as a frame. It fails only if a short string has more than [MaxShortString] bytes.
//
// A call through the interface moves m and the codec to the heap, so the methods that are sent for each message also have an Append method.
func AppendMethod(dst []byte, channel uint16, m Method) ([]byte, error) {
	c := beginMethod(dst, channel, m.ID())
	m.fields(&c)
	return c.endMethod(dst)
}

// Append is [AppendMethod] without allocations.
func (m *BasicPublish) Append(dst []byte, channel uint16) ([]byte, error) {
	c := beginMethod(dst, channel, IDBasicPublish)
	m.fields(&c)
	return c.endMethod(dst)
}

// Append is [AppendMethod] without allocations.
func (m *BasicDeliver) Append(dst []byte, channel uint16) ([]byte, error) {
	c := beginMethod(dst, channel, IDBasicDeliver)
	m.fields(&c)
	return c.endMethod(dst)
}

// Append is [AppendMethod] without allocations. It cannot fail, because the method has no string.
func (m *BasicAck) Append(dst []byte, channel uint16) []byte {
	c := beginMethod(dst, channel, IDBasicAck)
	m.fields(&c)
	return endFrame(c.buf, len(dst))
}

func beginMethod(dst []byte, channel uint16, id MethodID) codec {
	return codec{buf: binary.BigEndian.AppendUint32(beginFrame(dst, FrameMethod, channel), uint32(id)), method: id}
}

// endMethod completes the frame that beginMethod appended to dst.
func (c *codec) endMethod(dst []byte) ([]byte, error) {
	if c.err != nil {
		return dst, c.err
	}
	return endFrame(c.buf, len(dst)), nil
}
