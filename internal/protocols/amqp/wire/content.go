package wire

import "encoding/binary"

// contentHeaderBytes is the length of the class, the weight and the body size.
const contentHeaderBytes = 12

// ContentHeader follows each method that carries a message. Body frames with BodySize bytes in total come next.
type ContentHeader struct {
	BodySize   uint64 // the peer's claim; check it against a limit before allocating
	Properties Properties
}

// ParseContentHeader decodes the payload of a header frame. The properties refer to payload. An error names basic.publish if RabbitMQ's
// does, because no other method carries a message to a server.
func ParseContentHeader(payload []byte) (ContentHeader, error) {
	if len(payload) < contentHeaderBytes {
		return ContentHeader{}, Errorf(FrameError, 0, "content header has %d bytes, the minimum is %d", len(payload), contentHeaderBytes)
	}
	if class := binary.BigEndian.Uint16(payload); class != ClassBasic {
		return ContentHeader{}, Errorf(UnexpectedFrame, IDBasicPublish, "content header has class %d instead of %d", class, ClassBasic)
	}
	if weight := binary.BigEndian.Uint16(payload[2:]); weight != 0 {
		return ContentHeader{}, Errorf(UnexpectedFrame, IDBasicPublish, "content header has weight %d instead of 0", weight)
	}
	properties, err := ParseProperties(payload[contentHeaderBytes:])
	if err != nil {
		return ContentHeader{}, err
	}
	return ContentHeader{BodySize: binary.BigEndian.Uint64(payload[4:]), Properties: properties}, nil
}

// FrameBytes returns the length of h as a frame. A header cannot be split, so this may exceed the frame-max of a consumer.
func (h ContentHeader) FrameBytes() int {
	return FrameOverhead + contentHeaderBytes + len(h.Properties.Bytes())
}

// AppendContentHeader appends h as a frame.
func AppendContentHeader(dst []byte, channel uint16, h ContentHeader) []byte {
	b := append(beginFrame(dst, FrameHeader, channel), 0, ClassBasic, 0, 0)
	b = binary.BigEndian.AppendUint64(b, h.BodySize)
	return endFrame(append(b, h.Properties.Bytes()...), len(dst))
}

// AppendBody appends body in frames of at most frameMax bytes. An empty body has no frame. A frameMax without room for a payload, such as
// 0, means 2 GiB.
func AppendBody(dst []byte, channel uint16, body []byte, frameMax uint32) []byte {
	room := maxPayload
	if frameMax > FrameOverhead {
		room = int(min(frameMax-FrameOverhead, maxPayload))
	}
	for len(body) > 0 {
		n := min(len(body), room)
		dst = AppendFrame(dst, Frame{Type: FrameBody, Channel: channel, Payload: body[:n]})
		body = body[n:]
	}
	return dst
}

// AppendContent appends the header and the body of a message.
func AppendContent(dst []byte, channel uint16, properties Properties, body []byte, frameMax uint32) []byte {
	dst = AppendContentHeader(dst, channel, ContentHeader{BodySize: uint64(len(body)), Properties: properties})
	return AppendBody(dst, channel, body, frameMax)
}
