package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/buffers"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/message"
)

// The kinds of errors of Decode.
var (
	ErrCorrupt     = errors.New("the batch is corrupt")
	ErrInvalid     = errors.New("the batch is invalid")
	ErrTooLarge    = errors.New("the batch is too large")
	ErrFormat      = errors.New("the batch has a message format from before Kafka 0.11")
	ErrCompression = errors.New("the batch has an unknown compression")
)

// HeadBytes is the size of a batch without its records.
const HeadBytes = 61

// The layout of a batch, in bytes from its start.
const (
	lengthAt     = 8
	lengthEnd    = 12 // the length counts from here
	magicAt      = 16
	crcAt        = 17
	crcEnd       = 21 // the checksum covers all from here
	attributesAt = 21
	producerAt   = 43

	magic = 2

	compressionMask   = 0x07
	transactionalFlag = 0x10
	controlFlag       = 0x20

	memberHeadBytes = 22 // see message.AppendBatchMember
	minRecordBytes  = 7
	maxHeaders      = 32767 // of a record

	// A large batch may unpack to so many times the size limit, up to maxLargeBytes. The conversion alone can make a batch 12 times as large.
	largeFactor, maxLargeBytes = 16, 128 << 20
	storedRecordBytes          = 200 // about the memory that the broker needs for a message besides its member
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Decoded is a batch in the form that the broker takes.
type Decoded struct {
	Members   []byte      // see [message.BatchReader]
	BornTimes []int64     // of each member, in ms
	Buffers   buffers.Set // of Members; the receiver may release them
	// LargeProperties is set if the properties of a member are too large for a stored record.
	LargeProperties bool
}

// Numbering identifies the batch of an idempotent producer.
type Numbering struct {
	Producer      int64 // negative: the producer is not idempotent
	Epoch         int16
	Sequence      int32
	Transactional bool
}

// NumberingOf reads the producer's numbering from the header of a batch, without checking the batch.
func NumberingOf(raw []byte) Numbering {
	if len(raw) < HeadBytes {
		return Numbering{Producer: -1}
	}
	be, b := binary.BigEndian, raw[producerAt:]
	return Numbering{int64(be.Uint64(b)), int16(be.Uint16(b[8:])), int32(be.Uint32(b[10:])), be.Uint16(raw[attributesAt:])&transactionalFlag != 0}
}

// Follows reports whether a batch comes after another one of the same producer and epoch.
func (n Numbering) Follows(other Numbering) bool {
	return n.Producer == other.Producer && n.Epoch == other.Epoch && n.Sequence > other.Sequence
}

// Decoder converts the batches for one topic.
type Decoder struct {
	MaxBytes int  // of a member; unless Large is set, also of the unpacked records and of all members
	FIFO     bool // keys are also message groups
	// Large applies MaxBytes to the batch as it was sent, as Kafka does. It may have as many records as fit into MaxBytes uncompressed.
	Large bool
	// Work counts the bytes that Decode has unpacked or converted, also for batches that it refuses. It may be nil.
	Work *atomic.Int64
}

// MaxUnpacked is the limit of the unpacked records, and of the members, in bytes.
func (d Decoder) MaxUnpacked() int {
	if d.Large {
		return max(min(largeFactor*d.MaxBytes, maxLargeBytes), d.MaxBytes)
	}
	return d.MaxBytes
}

func (d Decoder) checkSize(bytes, records int) error {
	maxRecords := message.MaxBatch
	if d.Large {
		maxRecords = max(maxRecords, d.MaxBytes/minRecordBytes)
	}
	switch {
	case d.Large && bytes > d.MaxBytes:
		return fmt.Errorf("%w: it has %d bytes, the limit is %d (max-message-bytes)", ErrTooLarge, bytes, d.MaxBytes)
	case records > maxRecords:
		return fmt.Errorf("%w: it has %d records, the limit is %d (it grows with max-message-bytes)", ErrTooLarge, records, maxRecords)
	}
	return nil
}

func (d Decoder) count(bytes int) {
	if d.Work != nil {
		d.Work.Add(int64(bytes))
	}
}

// Decode converts exactly one batch. It counts the memory that it needs; the meter may be nil.
func (d Decoder) Decode(m *memory.Meter, raw []byte) (*Decoded, error) {
	head, err := readHead(raw)
	if err != nil {
		return nil, err
	}
	count := int(head.NumRecords)
	if err := d.checkSize(len(raw), count); err != nil {
		return nil, err
	}
	records, err := d.unpack(m, head.Attributes&compressionMask, head.Records)
	if err != nil {
		return nil, err
	}
	if count > len(records)/minRecordBytes {
		return nil, fmt.Errorf("%w: it cannot have %d records in %d bytes", ErrInvalid, count, len(records))
	}
	size := len(records) + count*(memberHeadBytes+8)
	if !m.Use(3*size + count*storedRecordBytes) { // the unpacked records, the members, and the broker's copy
		return nil, memory.ErrShort
	}
	out := &Decoded{BornTimes: make([]int64, count)}
	out.Members = out.Buffers.Take(size)[:0]
	err = d.convert(m, out, reader{rest: records}, head.FirstTimestamp)
	d.count(max(len(out.Members)-len(records), 0))
	return out, err
}

func readHead(raw []byte) (head kmsg.RecordBatch, _ error) {
	switch {
	case len(raw) > magicAt && raw[magicAt] < magic:
		return head, ErrFormat
	case len(raw) <= magicAt || int(int32(binary.BigEndian.Uint32(raw[lengthAt:]))) > len(raw)-lengthEnd:
		return head, fmt.Errorf("%w: it is missing or cut off", ErrInvalid)
	case len(raw) < HeadBytes || raw[magicAt] != magic || head.ReadFrom(raw) != nil:
		return head, fmt.Errorf("%w: its head is damaged", ErrCorrupt)
	case int(head.Length)+lengthEnd != len(raw):
		return head, fmt.Errorf("%w: a request has exactly one batch for a partition", ErrInvalid)
	case uint32(head.CRC) != crc32.Checksum(raw[crcEnd:], castagnoli):
		return head, fmt.Errorf("%w: its checksum is wrong", ErrCorrupt)
	case head.Attributes&controlFlag != 0:
		return head, fmt.Errorf("%w: it is a control batch, which only brokers write", ErrInvalid)
	case head.Attributes&transactionalFlag != 0 && head.ProducerID < 0:
		return head, fmt.Errorf("%w: it is transactional, and has no producer ID", ErrInvalid)
	case head.NumRecords < 1 || head.LastOffsetDelta != head.NumRecords-1:
		return head, fmt.Errorf("%w: it has %d records, and the last offset %d", ErrInvalid, head.NumRecords, head.LastOffsetDelta)
	case head.ProducerID >= 0 && (head.FirstSequence < 0 || head.ProducerEpoch < 0):
		return head, fmt.Errorf("%w: it has a producer ID, and no sequence number or epoch", ErrInvalid)
	}
	return head, nil
}

func (d Decoder) convert(m *memory.Meter, out *Decoded, in reader, firstTime int64) error {
	var r Record
	var properties []byte
	limit, counted := d.MaxUnpacked(), cap(out.Members)
	for i := range out.BornTimes {
		one := reader{rest: in.bytes()}
		one.take(1) // the attributes have no meaning
		out.BornTimes[i] = firstTime + one.varint()
		if one.varint() != int64(i) || !one.record(&r) {
			return fmt.Errorf("%w: record %d is malformed", ErrInvalid, i)
		}
		if size := len(r.Key) + r.headerBytes(); size > message.MaxProperties && !m.Use(4*size) { // in Base64, twice
			return memory.ErrShort
		}
		properties = r.appendProperties(properties[:0], d.FIFO)
		out.LargeProperties = out.LargeProperties || len(properties) > message.MaxProperties
		size := memberHeadBytes + len(r.Value) + len(properties)
		switch {
		case size > d.MaxBytes:
			return fmt.Errorf("%w: record %d has %d bytes as a message, the limit is %d (max-message-bytes)", ErrTooLarge, i, size, d.MaxBytes)
		case len(out.Members)+size > limit:
			return d.tooLarge()
		}
		if out.Members = message.AppendBatchMember(out.Members, 0, r.Value, properties); cap(out.Members) > counted {
			if !m.Use(2 * (cap(out.Members) - counted)) { // with the broker's copy
				return memory.ErrShort
			}
			counted = cap(out.Members)
		}
	}
	if len(in.rest) > 0 {
		return fmt.Errorf("%w: %d bytes follow its last record", ErrInvalid, len(in.rest))
	}
	return nil
}

func (r *Record) headerBytes() (n int) {
	for _, h := range r.Headers {
		n += len(h.Name) + len(h.Value)
	}
	return n
}

func (d Decoder) tooLarge() error {
	setting := "max-message-bytes"
	if d.Large {
		setting = fmt.Sprintf("%d times max-message-bytes, up to %d MiB", largeFactor, maxLargeBytes>>20)
	}
	return fmt.Errorf("%w: unpacked, it has more than %d bytes (%s)", ErrTooLarge, d.MaxUnpacked(), setting)
}

// reader reads the fields of records in place; kmsg would allocate for each. After an error it returns zeros.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) varint() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.rest, r.bad = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.rest)) {
		r.rest, r.bad = nil, true
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// bytes returns nil for null.
func (r *reader) bytes() []byte {
	if n := r.varint(); n != -1 {
		return r.take(n)
	}
	return nil
}

// record reads the rest of a record, from its key on.
func (r *reader) record(to *Record) bool {
	to.Key, to.Value, to.Headers = r.bytes(), r.bytes(), to.Headers[:0]
	count := r.varint()
	if count < 0 || count > maxHeaders {
		return false
	}
	for ; count > 0 && !r.bad; count-- {
		to.Headers = append(to.Headers, Header{r.take(r.varint()), r.bytes()})
	}
	return !r.bad && len(r.rest) == 0
}
