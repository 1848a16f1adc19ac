package leader

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"reflect"

	"github.com/fxamacker/cbor/v2"
)

// A frame is the length of its payload (u32), its kind (u8), the ID of its call (u64) and the payload. Numbers are big-endian. Each side of a
// connection numbers its own calls.
const (
	headBytes  = 4 + 1 + 8
	maxPayload = 256 << 20
)

type frameKind byte

// The kinds of frames, with their payloads in CBOR.
const (
	kindCall    frameKind = iota + 1 // a request and the input
	kindResult                       // the output
	kindRefusal                      // a refusal.Error
	kindCancel                       // nothing: the caller has stopped waiting
	kindAlive                        // nothing: confirms kindCancel
)

// request begins the payload of a call.
type request struct {
	header
	Parent  uint64 `cbor:",omitempty"` // set for a question: the ID of the call whose callback answers
	Reserve int64  `cbor:",omitempty"` // makes the question a request for so many bytes of memory
}

type frame struct {
	kind    frameKind
	id      uint64
	payload []byte
}

// The codec keeps what JSON would keep, and also text that is not UTF-8. The options are constant, so they cannot fail.
var (
	encoding, _ = cbor.EncOptions{Time: cbor.TimeRFC3339Nano}.UserBufferEncMode()
	decoding, _ = cbor.DecOptions{
		UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: math.MaxInt32, MaxMapPairs: math.MaxInt32, DefaultMapType: reflect.TypeFor[map[string]any](),
	}.DecMode()
)

func encodeFrame(kind frameKind, id uint64, values ...any) ([]byte, error) {
	buffer := bytes.NewBuffer(make([]byte, headBytes, 512))
	for _, v := range values {
		if err := encoding.MarshalToBuffer(v, buffer); err != nil {
			return nil, fmt.Errorf("encode %T: %w", v, err)
		}
	}
	b := buffer.Bytes()
	if len(b)-headBytes > maxPayload {
		return nil, fmt.Errorf("a message between nodes has %d bytes, the limit is %d", len(b)-headBytes, maxPayload)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-headBytes))
	b[4] = byte(kind)
	binary.BigEndian.PutUint64(b[5:], id)
	return b, nil
}

// emptyFrame is a frame without a payload.
func emptyFrame(kind frameKind, id uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{0, 0, 0, 0, byte(kind)}, id)
}

func readFrame(r io.Reader) (f frame, err error) {
	var head [headBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxPayload {
		return f, fmt.Errorf("a frame has %d bytes, the limit is %d", size, maxPayload)
	}
	f = frame{frameKind(head[4]), binary.BigEndian.Uint64(head[5:]), make([]byte, size)}
	_, err = io.ReadFull(r, f.payload)
	return f, err
}
