package wire

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"
)

// MaxShortString is the most bytes in a name, a routing key, a reply text or a text property.
const MaxShortString = 255

// codec encodes or decodes the fields of one method, so that a method lists its fields once. Encoding never writes to a field.
type codec struct {
	buf      []byte // the output so far, or the input that is left
	decoding bool
	method   MethodID
	err      *Error // a field does not fit
	invalid  *Error // the first string or table with invalid contents, which RabbitMQ reports only if all fields fit
}

// failLength records that the fields do not fill the payload exactly.
func (c *codec) failLength(format string, args ...any) {
	switch {
	case c.err != nil:
	case c.method.Class() == ClassConnection: // RabbitMQ reports this differently on channel 0
		c.err = Errorf(InternalError, 0, format, args...)
	default:
		c.err = Errorf(FrameError, c.method, format, args...)
	}
}

// take consumes n bytes. If there are fewer, it fails and returns nil.
func (c *codec) take(n uint64) []byte {
	if n > uint64(len(c.buf)) {
		c.failLength("%v is too short: a field needs %d bytes, and %d are left", c.method, n, len(c.buf))
		c.buf = nil
		return nil
	}
	b := c.buf[:n]
	c.buf = c.buf[n:]
	return b
}

// takeSized consumes a length of width bytes, and the bytes that it counts.
func (c *codec) takeSized(width uint64) []byte { return c.take(bigEndian(c.take(width))) }

func number[T ~uint8 | ~uint16 | ~uint32 | ~uint64](c *codec, v *T, width int) {
	if c.decoding {
		*v = T(bigEndian(c.take(uint64(width))))
		return
	}
	c.buf = appendBigEndian(c.buf, uint64(*v), width)
}

func (c *codec) uint8(v *uint8)       { number(c, v, 1) }
func (c *codec) uint16(v *uint16)     { number(c, v, 2) }
func (c *codec) uint32(v *uint32)     { number(c, v, 4) }
func (c *codec) uint64(v *uint64)     { number(c, v, 8) }
func (c *codec) code(v *Code)         { number(c, v, 2) }
func (c *codec) methodID(v *MethodID) { number(c, v, 4) }

// ticket is a reserved field: 0 when encoding, and ignored when decoding.
func (c *codec) ticket() { c.uint16(new(uint16)) }

// bits packs flags into one byte, beginning with the lowest bit. Further bits are ignored.
func (c *codec) bits(flags ...*bool) {
	var b uint8
	if c.decoding {
		c.uint8(&b)
		for i, flag := range flags {
			*flag = b&(1<<i) != 0
		}
		return
	}
	for i, flag := range flags {
		if *flag {
			b |= 1 << i
		}
	}
	c.uint8(&b)
}

// shortBytes is a short string of any bytes. RabbitMQ does not check the strings of methods that carry a message.
func (c *codec) shortBytes(v *string) {
	switch {
	case c.decoding:
		// A Decoder reuses its structs, so a repeated string is not allocated again.
		if b := c.takeSized(1); *v != string(b) {
			*v = string(b)
		}
	case len(*v) > MaxShortString:
		c.err = Errorf(InternalError, c.method, "%v has a string of %d bytes, the limit is %d", c.method, len(*v), MaxShortString)
	default:
		c.buf = append(append(c.buf, byte(len(*v))), *v...)
	}
}

// shortString is a short string that must be UTF-8 when it is decoded.
func (c *codec) shortString(v *string) {
	c.shortBytes(v)
	if !c.decoding || c.invalid != nil || utf8.ValidString(*v) {
		return
	}
	c.invalid = Errorf(FrameError, 0, "%v has a string that is not valid UTF-8: %q", c.method, *v)
	if c.method.Class() == ClassConnection { // RabbitMQ names the method only on channel 0
		c.invalid.Method = c.method
	}
}

func (c *codec) longString(v *string) {
	if c.decoding {
		*v = string(c.takeSized(4))
		return
	}
	c.buf = append(binary.BigEndian.AppendUint32(c.buf, uint32(len(*v))), *v...)
}

func (c *codec) table(v *Table) {
	if !c.decoding {
		c.buf = appendSized(c.buf, v.raw)
		return
	}
	raw := c.takeSized(4)
	if c.invalid == nil {
		c.invalid = checkFields(raw, KindTable, 1)
	}
	*v = tableOf(bytes.Clone(raw)) // arguments outlive their frame
}

// bigEndian returns the number in b, which has at most 8 bytes.
func bigEndian(b []byte) (n uint64) {
	for _, digit := range b {
		n = n<<8 | uint64(digit)
	}
	return n
}

func appendBigEndian(dst []byte, n uint64, width int) []byte {
	for shift := 8 * (width - 1); shift >= 0; shift -= 8 {
		dst = append(dst, byte(n>>shift))
	}
	return dst
}

// appendSized appends b after its length in 4 bytes.
func appendSized(dst, b []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(b))), b...)
}
