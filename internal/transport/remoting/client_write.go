package remoting

import (
	"io"
	"net"
)

// MinBorrowed is the size from which a body is cheaper to write from its own memory than to copy.
const MinBorrowed = 8 << 10

// GatherRequest is a request whose body may be written without a copy.
type GatherRequest interface {
	Request
	// AppendHead is AppendRequest, except that it may leave the body out and lend it.
	AppendHead(dst []byte, opaque, flag int32) ([]byte, Borrowed)
}

// Borrowed is memory that must not change until Return is called. That may be after the call has ended, or never.
type Borrowed struct {
	Bytes  []byte
	Return func() // may be nil
}

// outgoing is frames that wait to be written.
type outgoing struct {
	bytes     []byte
	bodies    []bodyAtOffset
	bodyBytes int
	parts     net.Buffers
}

// bodyAtOffset is a borrowed body, with the offset in the output at which it is written.
type bodyAtOffset struct {
	Borrowed
	at int
}

func (o *outgoing) size() int { return len(o.bytes) + o.bodyBytes }

// add appends a request to what waits. mu is held.
func (c *Client) add(r Request, opaque, flag int32) {
	o := c.out
	g, ok := r.(GatherRequest)
	if !ok || c.vectored == nil {
		o.bytes = r.AppendRequest(o.bytes, opaque, flag)
		return
	}
	var body Borrowed
	if o.bytes, body = g.AppendHead(o.bytes, opaque, flag); body.Bytes != nil {
		o.bodies, o.bodyBytes = append(o.bodies, bodyAtOffset{body, len(o.bytes)}), o.bodyBytes+len(body.Bytes)
	}
}

// writeTo writes all and returns the bodies. Frames with bodies go to vectored.
func (o *outgoing) writeTo(plain, vectored io.Writer) error {
	if len(o.bodies) == 0 {
		_, err := plain.Write(o.bytes)
		return err
	}
	parts, from := o.parts[:0], 0
	for _, b := range o.bodies {
		parts, from = append(parts, o.bytes[from:b.at], b.Bytes), b.at
	}
	if from < len(o.bytes) {
		parts = append(parts, o.bytes[from:])
	}
	o.parts = parts
	_, err := o.parts.WriteTo(vectored)
	o.parts = parts
	for _, b := range o.bodies {
		if b.Return != nil {
			b.Return()
		}
	}
	return err
}

// reset empties o, and keeps its buffer if that has at most the given size.
func (o *outgoing) reset(most int) {
	clear(o.bodies)
	clear(o.parts)
	if o.bytes, o.bodies, o.bodyBytes, o.parts = o.bytes[:0], o.bodies[:0], 0, o.parts[:0]; cap(o.bytes) > most {
		o.bytes = nil
	}
}
