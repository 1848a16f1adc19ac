package wire

import (
	"encoding/binary"
	"math"
)

const (
	// FrameHeadBytes is the length of a frame's type, channel and payload size.
	FrameHeadBytes = 7
	// FrameOverhead is the length of a frame without its payload.
	FrameOverhead = FrameHeadBytes + 1
	// MinFrameMax is the least frame-max that RabbitMQ agrees to, and its limit before connection.tune-ok. The specification has 4,096.
	MinFrameMax = 8192
	// DefaultFrameMax is the frame-max that RabbitMQ proposes.
	DefaultFrameMax = 128 << 10

	frameEnd = 0xCE
	// maxPayload keeps the length of a frame within an int on every platform.
	maxPayload = math.MaxInt32 - FrameOverhead
)

// FrameType says what the payload of a frame is.
type FrameType uint8

// The types of frames.
const (
	FrameMethod    FrameType = 1
	FrameHeader    FrameType = 2
	FrameBody      FrameType = 3
	FrameHeartbeat FrameType = 8
)

// Frame is a frame whose payload is not decoded yet.
type Frame struct {
	Type    FrameType
	Channel uint16
	Payload []byte
}

// MeasureFrame returns the length of the whole frame that begins with head. A frameMax of 0 means 2 GiB.
//
// Like RabbitMQ, it accepts a frame that exceeds frameMax by [FrameOverhead], for clients that apply the limit to the payload.
func MeasureFrame(head []byte, frameMax uint32) (int, error) {
	if len(head) < FrameHeadBytes {
		return 0, Errorf(FrameError, 0, "frame ends after %d bytes, its head alone has %d", len(head), FrameHeadBytes)
	}
	if frameMax == 0 || frameMax > maxPayload {
		frameMax = maxPayload
	}
	size := binary.BigEndian.Uint32(head[3:])
	if size > frameMax {
		return 0, Errorf(FrameError, 0, "frame of type %d has a payload of %d bytes, frame-max is %d", head[0], size, frameMax)
	}
	return int(size) + FrameOverhead, nil
}

// ParseFrame decodes b, which is exactly one frame. The payload refers to b.
func ParseFrame(b []byte) (Frame, error) {
	switch size, err := MeasureFrame(b, 0); {
	case err != nil:
		return Frame{}, err
	case size != len(b):
		return Frame{}, Errorf(FrameError, 0, "frame has %d bytes, its head announces %d", len(b), size)
	}
	end := len(b) - 1
	if b[end] != frameEnd {
		return Frame{}, Errorf(FrameError, 0, "frame ends with %#02x instead of %#02x", b[end], frameEnd)
	}
	f := Frame{Type: FrameType(b[0]), Channel: binary.BigEndian.Uint16(b[1:]), Payload: b[FrameHeadBytes:end:end]}
	if err := f.check(); err != nil {
		return Frame{}, err
	}
	return f, nil
}

// check refuses the frames that are wrong in every state of a connection.
func (f Frame) check() error {
	switch f.Type {
	case FrameMethod:
	case FrameHeader, FrameBody:
		if f.Channel == 0 {
			return Errorf(UnexpectedFrame, 0, "content frame of type %d on channel 0", f.Type)
		}
	case FrameHeartbeat:
		if len(f.Payload) > 0 {
			return Errorf(FrameError, 0, "heartbeat has a payload of %d bytes, it must have none", len(f.Payload))
		}
		if f.Channel != 0 {
			return Errorf(UnexpectedFrame, 0, "heartbeat on channel %d, it must be on channel 0", f.Channel)
		}
	default:
		return Errorf(FrameError, 0, "unknown frame type %d", f.Type)
	}
	return nil
}

// AppendFrame appends f without checking it.
func AppendFrame(dst []byte, f Frame) []byte {
	return endFrame(append(beginFrame(dst, f.Type, f.Channel), f.Payload...), len(dst))
}

// AppendHeartbeat appends a heartbeat frame.
func AppendHeartbeat(dst []byte) []byte { return AppendFrame(dst, Frame{Type: FrameHeartbeat}) }

// beginFrame appends the head of a frame. endFrame sets the size in it.
func beginFrame(dst []byte, t FrameType, channel uint16) []byte {
	return append(dst, byte(t), byte(channel>>8), byte(channel), 0, 0, 0, 0)
}

// endFrame completes the frame that begins at dst[start].
func endFrame(dst []byte, start int) []byte {
	binary.BigEndian.PutUint32(dst[start+3:], uint32(len(dst)-start-FrameHeadBytes))
	return append(dst, frameEnd)
}
