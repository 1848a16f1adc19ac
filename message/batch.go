package message

import "encoding/binary"

// MaxBatch is the largest number of messages in a batch. RocketMQ counts a batch's queue offsets in a signed 16-bit integer, and a larger
// batch corrupts its queue.
const MaxBatch = 32767

// batchMemberOverhead is the size in bytes of the fixed fields of each message in a batch: total size, magic number, CRC, flag, body length
// and properties length.
const batchMemberOverhead = 4 + 4 + 4 + 4 + 4 + 2

// oversizedPropertiesMarker is written in the 16-bit properties length of a batched message whose properties exceed MaxProperties. The
// properties then take up the rest of that message.
const oversizedPropertiesMarker = -1

// A BatchReader iterates over the messages ("members") in the body of a batch send request, without copying. It ignores each message's
// magic number and CRC, because clients write zeros in those fields.
type BatchReader struct {
	rest  []byte
	count int
	err   error
}

// NewBatchReader returns a reader for the body of a batch send.
func NewBatchReader(body []byte) BatchReader { return BatchReader{rest: body} }

// Next returns the next message of the batch; body and props point into the batch's bytes. ok is false at the end of the batch and after an
// error, which [BatchReader.Err] returns.
func (r *BatchReader) Next() (flag int32, body, props []byte, ok bool) {
	if len(r.rest) == 0 || r.err != nil {
		return 0, nil, nil, false
	}
	if r.count == MaxBatch {
		r.err = &LimitError{What: "batch members", Actual: r.count + 1, Limit: MaxBatch}
		return 0, nil, nil, false
	}
	b := r.rest
	if len(b) < batchMemberOverhead {
		return r.stopWithFormatError("available bytes", int64(len(b)), batchMemberOverhead, ErrShort)
	}
	size := int64(int32(binary.BigEndian.Uint32(b)))
	if size < batchMemberOverhead {
		return r.stopWithFormatError("size", size, batchMemberOverhead, ErrMalformed)
	}
	if size > int64(len(b)) {
		return r.stopWithFormatError("size", size, int64(len(b)), ErrShort)
	}
	b, r.rest = b[:size:size], b[size:]
	flag = int32(binary.BigEndian.Uint32(b[12:]))
	n := int64(int32(binary.BigEndian.Uint32(b[16:])))
	if n < 0 || n > size-batchMemberOverhead {
		return r.stopWithFormatError("body length", n, size-batchMemberOverhead, ErrMalformed)
	}
	body, b = b[20:20+n:20+n], b[20+n:]
	n, props = int64(int16(binary.BigEndian.Uint16(b))), b[2:]
	if n != int64(len(props)) && (n != oversizedPropertiesMarker || len(props) <= MaxProperties) {
		return r.stopWithFormatError("properties length", n, int64(len(props)), ErrMalformed)
	}
	r.count++
	return flag, body, props, true
}

func (r *BatchReader) stopWithFormatError(field string, actual, limit int64, kind error) (int32, []byte, []byte, bool) {
	r.err = &FormatError{What: "batch member", Field: field, Actual: actual, Limit: limit, Kind: kind}
	return 0, nil, nil, false
}

// Len returns the number of messages that Next has returned.
func (r *BatchReader) Len() int { return r.count }

// Err returns the error that stopped the iteration: a [*FormatError], a [*LimitError] for more than [MaxBatch] members, or nil.
func (r *BatchReader) Err() error { return r.err }

// AppendBatchMember appends one message to the body of a batch send request. props may exceed [MaxProperties], but then only a MetaQ server
// can read the batch.
func AppendBatchMember(dst []byte, flag int32, body, props []byte) []byte {
	length := len(props)
	if length > MaxProperties {
		length = oversizedPropertiesMarker
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(batchMemberOverhead+len(body)+len(props)))
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(flag))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(body)))
	dst = append(dst, body...)
	dst = binary.BigEndian.AppendUint16(dst, uint16(length))
	return append(dst, props...)
}
