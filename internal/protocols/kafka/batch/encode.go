package batch

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/bits"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/message"
)

// Encoder builds one uncompressed batch. The offsets of its records may have gaps.
type Encoder struct {
	head  kmsg.RecordBatch
	bytes []byte
	start int                 // of the batch in bytes
	last  message.QueueOffset // of the latest record

	finished int // bytes of the batches that AddAppended has finished
}

// NewEncoder begins a batch at an offset, behind the bytes of dst.
func NewEncoder(dst []byte, first message.QueueOffset) *Encoder {
	return &Encoder{
		head: kmsg.RecordBatch{
			FirstOffset: int64(first), PartitionLeaderEpoch: -1, Magic: magic, FirstTimestamp: -1, MaxTimestamp: -1,
			ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		},
		bytes: append(dst, make([]byte, HeadBytes)...), start: len(dst),
	}
}

// Len returns the size of the batch so far, in bytes.
func (e *Encoder) Len() int { return len(e.bytes) - e.start }

// Total is Len with the batches that [Encoder.AddAppended] has finished.
func (e *Encoder) Total() int { return e.finished + e.Len() }

// Reaches reports whether a record with the given offset can be added to the batch.
func (e *Encoder) Reaches(offset message.QueueOffset) bool {
	return int64(offset)-e.head.FirstOffset <= math.MaxInt32
}

// Add appends a record with its time in ms. REQUIRES: the batch reaches its offset.
func (e *Encoder) Add(offset message.QueueOffset, time int64, r *Record) {
	h := &e.head
	if h.NumRecords++; h.NumRecords == 1 {
		h.FirstTimestamp = time
	}
	h.MaxTimestamp = max(h.MaxTimestamp, time)
	timeDelta, offsetDelta := time-h.FirstTimestamp, int64(offset)-h.FirstOffset
	size := 1 + varintSize(timeDelta) + varintSize(offsetDelta) + fieldSize(r.Key) + fieldSize(r.Value) + varintSize(int64(len(r.Headers)))
	for _, header := range r.Headers {
		size += fieldSize(header.Name) + fieldSize(header.Value)
	}
	b := append(binary.AppendVarint(e.bytes, int64(size)), 0)
	b = binary.AppendVarint(binary.AppendVarint(b, timeDelta), offsetDelta)
	b = binary.AppendVarint(appendField(appendField(b, r.Key), r.Value), int64(len(r.Headers)))
	for _, header := range r.Headers {
		b = appendField(appendField(b, header.Name), header.Value)
	}
	e.bytes, e.last = b, offset
}

// Finish returns dst with the batch. Its consumer goes on at next, which passes over a gap behind the last record.
func (e *Encoder) Finish(next message.QueueOffset) []byte {
	e.head.Length, e.head.LastOffsetDelta = int32(e.Len()-lengthEnd), int32(min(int64(next)-1-e.head.FirstOffset, math.MaxInt32))
	b := e.bytes[e.start:]
	e.head.AppendTo(b[:0])
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcEnd:], castagnoli))
	return e.bytes
}

func varintSize(v int64) int { return (bits.Len64(uint64(v<<1^v>>63)|1) + 6) / 7 }

func fieldSize(b []byte) int { return varintSize(int64(len(b))) + len(b) } // -1 and 0 both take a byte

func appendField(dst, b []byte) []byte {
	if b == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}
