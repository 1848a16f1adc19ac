package message

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"net/netip"
	"slices"
)

// A Position is a byte position in the log in which a broker, or one shard of a cluster, stores its messages. RocketMQ calls it the
// commit-log offset or physical offset.
type Position int64

// A QueueOffset is the sequence number of a message in its queue.
type QueueOffset int64

// Magic numbers of a record. Version 2 has a two-byte topic length. RocketMQ clients before 5.0 cannot read version 2, so it is used only
// for topic names longer than 127 bytes.
const (
	MagicV1 = 0xDAA320A7
	MagicV2 = 0xDAA320AB
)

// Byte offsets, from the start of an encoded record, of the fields that are overwritten after encoding. The offset of the store time
// varies; see [StoreTimeAt].
const (
	RecordQueueIDAt     = 12 // byte offset of the field QueueID
	RecordQueueOffsetAt = 20 // byte offset of the field QueueOffset
	RecordPositionAt    = 28 // byte offset of the field Position
)

const (
	// Byte offsets and sizes of the parts of an encoded record.
	bodyCRCOffset       = 8
	sysFlagOffset       = 36
	bornHostOffset      = 48
	minRecordSize       = 91 // size of a version 1 record with IPv4 addresses and empty body, topic and properties
	lengthFieldsSize    = 7  // total size of the three length fields (body, topic, properties) in version 1
	ipv6ExtraBytes      = 12 // additional bytes of an IPv6 address over an IPv4 address
	ipv6HostFlags       = FlagBornHostV6 | FlagStoreHostV6
	maxTopicLengthV1    = 127
	storeTimeOffsetIPv4 = 56 // offset of Record.StoreTime if the producer's address is IPv4
	storeTimeOffsetIPv6 = 68 // offset of Record.StoreTime if the producer's address is IPv6
	sizeAndMagicBytes   = 8  // size of the first two fields: total size and magic
)

// A Record is a stored message. In a parsed record, the slices alias the parsed bytes.
type Record struct {
	Topic, Body, Properties []byte
	QueueID                 int32
	Flag                    int32 // application-defined; the broker does not interpret it
	SysFlag                 int32 // bitmask of the Flag constants; the encoder sets the two IPv6 bits itself
	ReconsumeTimes          int32
	BodyCRC                 uint32 // CRC-32 (IEEE) of Body, with the top bit cleared; computed by the encoder
	QueueOffset             QueueOffset
	Position                Position
	BornTime, StoreTime     int64          // when the message was sent and stored, in ms since 1970
	BornHost, StoreHost     netip.AddrPort // addresses of the producer and of the broker
	PreparedOffset          int64          // if a transaction commit wrote the record: log position of the half message; else 0
}

// Check verifies that r can be encoded. It returns a [*LimitError] if the topic exceeds [MaxLongTopic], the properties exceed
// [MaxProperties], or the body is too large for a record.
func (r *Record) Check() error {
	switch {
	case len(r.Topic) > MaxLongTopic:
		return &LimitError{What: "topic", Actual: len(r.Topic), Limit: MaxLongTopic}
	case len(r.Properties) > MaxProperties:
		return &LimitError{What: "properties", Actual: len(r.Properties), Limit: MaxProperties}
	case len(r.Body) > math.MaxInt32-MaxProperties-MaxLongTopic-256:
		return &LimitError{What: "body", Actual: len(r.Body), Limit: math.MaxInt32 - MaxProperties - MaxLongTopic - 256}
	}
	return nil
}

// AppendRecord appends the encoding of r to dst. It computes the body's CRC, and uses [MagicV2] if the topic is longer than 127 bytes.
// QueueOffset, Position and StoreTime may be left zero for [Patch] to fill in.
//
// FlagBornHostV6 and FlagStoreHostV6 are set from the two addresses, regardless of r.SysFlag. An IPv4-mapped address is written as IPv4,
// and an invalid address as 0.0.0.0.
//
// r must pass [Record.Check]. AppendRecord panics if a length does not fit its field.
func AppendRecord(dst []byte, r *Record) []byte {
	start := len(dst)
	dst = BeginRecord(dst, r)
	dst = append(dst, r.Properties...)
	dst, err := EndRecord(dst, start, len(dst)-len(r.Properties))
	if err != nil {
		panic("message: append record: " + err.Error())
	}
	return dst
}

// BeginRecord appends all of r except its properties, and ignores r.Properties. The caller then appends the properties directly to the
// result and calls [EndRecord], which avoids a copy. The length of the result is the index at which the properties begin.
func BeginRecord(dst []byte, r *Record) []byte {
	if len(r.Topic) > math.MaxInt16 || len(r.Body) > math.MaxInt32 {
		panic("message: begin record: topic or body does not fit a record")
	}
	born, store := r.BornHost.Addr().Unmap(), r.StoreHost.Addr().Unmap()
	sysFlag := uint32(r.SysFlag) &^ ipv6HostFlags
	if born.Is6() {
		sysFlag |= FlagBornHostV6
	}
	if store.Is6() {
		sysFlag |= FlagStoreHostV6
	}
	magic := uint32(MagicV1)
	if len(r.Topic) > maxTopicLengthV1 {
		magic = MagicV2
	}
	be := binary.BigEndian
	const headBytes = 48 // size of the fields that precede the producer's address (BornHost)
	sum, at := bodyCRC(r.Body), len(dst)
	dst = slices.Grow(dst, headBytes)[:at+headBytes]
	head := (*[headBytes]byte)(dst[at:])
	be.PutUint32(head[0:], 0) // placeholder for the total size, which EndRecord fills in
	be.PutUint32(head[4:], magic)
	be.PutUint32(head[8:], sum)
	be.PutUint32(head[12:], uint32(r.QueueID))
	be.PutUint32(head[16:], uint32(r.Flag))
	be.PutUint64(head[20:], uint64(r.QueueOffset))
	be.PutUint64(head[28:], uint64(r.Position))
	be.PutUint32(head[36:], sysFlag)
	be.PutUint64(head[40:], uint64(r.BornTime))
	dst = appendHost(dst, born, r.BornHost.Port())
	dst = be.AppendUint64(dst, uint64(r.StoreTime))
	dst = appendHost(dst, store, r.StoreHost.Port())
	dst = be.AppendUint32(dst, uint32(r.ReconsumeTimes))
	dst = be.AppendUint64(dst, uint64(r.PreparedOffset))
	dst = be.AppendUint32(dst, uint32(len(r.Body)))
	dst = append(dst, r.Body...)
	if magic == MagicV1 {
		dst = append(dst, byte(len(r.Topic)))
	} else {
		dst = be.AppendUint16(dst, uint16(len(r.Topic)))
	}
	dst = append(dst, r.Topic...)
	return append(dst, 0, 0) // placeholder for the properties' length, which EndRecord fills in
}

// EndRecord completes the record that begins at dst[start] and whose properties begin at dst[props]. If the properties exceed
// [MaxProperties], it removes the record from dst and returns a [*LimitError].
func EndRecord(dst []byte, start, props int) ([]byte, error) {
	n := len(dst) - props
	if n > MaxProperties {
		return dst[:start], &LimitError{What: "properties", Actual: n, Limit: MaxProperties}
	}
	size := len(dst) - start
	if size > math.MaxInt32 {
		return dst[:start], &LimitError{What: "record", Actual: size, Limit: math.MaxInt32}
	}
	binary.BigEndian.PutUint16(dst[props-2:], uint16(n))
	binary.BigEndian.PutUint32(dst[start:], uint32(size))
	return dst, nil
}

func appendHost(dst []byte, a netip.Addr, port uint16) []byte {
	switch {
	case a.Is6():
		b := a.As16()
		dst = append(dst, b[:]...)
	case a.Is4():
		b := a.As4()
		return binary.BigEndian.AppendUint64(dst, uint64(binary.BigEndian.Uint32(b[:]))<<32|uint64(port))
	default:
		dst = append(dst, 0, 0, 0, 0)
	}
	return binary.BigEndian.AppendUint32(dst, uint32(port))
}

func bodyCRC(body []byte) uint32 { return crc32.ChecksumIEEE(body) & 0x7FFFFFFF }

// StoreTimeAt returns the byte offset of the field StoreTime in an encoded record. The offset depends on whether the producer's address,
// which precedes the field, is IPv4 or IPv6.
func StoreTimeAt(rec []byte) int {
	if rec[sysFlagOffset+3]&FlagBornHostV6 != 0 {
		return storeTimeOffsetIPv6
	}
	return storeTimeOffsetIPv4
}

// Patch writes the queue offset, log position and store time into an encoded record. They are known only when the record is appended to the
// log.
func Patch(rec []byte, offset QueueOffset, pos Position, storeTime int64) {
	binary.BigEndian.PutUint64(rec[RecordQueueOffsetAt:], uint64(offset))
	binary.BigEndian.PutUint64(rec[RecordPositionAt:], uint64(pos))
	binary.BigEndian.PutUint64(rec[StoreTimeAt(rec):], uint64(storeTime))
}

// RecordSize returns the size of the record at the start of b. It reads only the first eight bytes, which is enough to step through records
// that are known to be complete. The error is a [*FormatError].
func RecordSize(b []byte) (int, error) {
	if len(b) < sizeAndMagicBytes {
		return 0, &FormatError{What: "record", Field: "available bytes", Actual: int64(len(b)), Limit: sizeAndMagicBytes, Kind: ErrShort}
	}
	magic := binary.BigEndian.Uint32(b[4:])
	if magic != MagicV1 && magic != MagicV2 {
		return 0, &FormatError{What: "record", Field: "magic", Actual: int64(magic), Limit: MagicV2, Kind: ErrMalformed}
	}
	size := int32(binary.BigEndian.Uint32(b))
	if size < minRecordSize {
		return 0, &FormatError{What: "record", Field: "total size", Actual: int64(size), Limit: minRecordSize, Kind: ErrMalformed}
	}
	if int(size) > len(b) {
		return 0, &FormatError{What: "record", Field: "total size", Actual: int64(size), Limit: int64(len(b)), Kind: ErrShort}
	}
	return int(size), nil
}

// Parse decodes the record at the start of b and returns its size. Nothing is copied: Topic, Body and Properties alias b. All lengths are
// checked, but the body's CRC is not; see [Record.CheckBody]. The error is a [*FormatError], after which the content of r is undefined.
func (r *Record) Parse(b []byte) (n int, err error) {
	if n, err = r.ParseIndexed(b); err != nil {
		return 0, err
	}
	b = b[:n:n]
	be := binary.BigEndian
	r.BodyCRC = be.Uint32(b[bodyCRCOffset:])
	r.Flag = int32(be.Uint32(b[16:]))
	r.Position = Position(be.Uint64(b[RecordPositionAt:]))
	r.BornTime = int64(be.Uint64(b[40:]))
	rest := b[bornHostOffset:]
	if r.BornHost, rest, err = parseHost(rest, r.SysFlag&FlagBornHostV6 != 0); err != nil {
		return 0, err
	}
	r.StoreTime = int64(be.Uint64(rest))
	if r.StoreHost, rest, err = parseHost(rest[8:], r.SysFlag&FlagStoreHostV6 != 0); err != nil {
		return 0, err
	}
	r.ReconsumeTimes = int32(be.Uint32(rest))
	r.PreparedOffset = int64(be.Uint64(rest[4:]))
	return n, nil
}

// ParseIndexed is a faster [Record.Parse] that decodes only the fields needed to index a message: QueueID, QueueOffset, SysFlag, Topic,
// Properties and Body. It leaves the other fields of r unchanged.
func (r *Record) ParseIndexed(b []byte) (n int, err error) {
	n, err = RecordSize(b)
	if err != nil {
		return 0, err
	}
	b = b[:n:n]
	be := binary.BigEndian
	r.QueueID = int32(be.Uint32(b[12:]))
	r.QueueOffset = QueueOffset(be.Uint64(b[RecordQueueOffsetAt:]))
	r.SysFlag = int32(be.Uint32(b[sysFlagOffset:]))
	at := bodyLengthOffset(b)
	if n < at+lengthFieldsSize {
		return 0, &FormatError{What: "record", Field: "total size", Actual: int64(n), Limit: int64(at + lengthFieldsSize), Kind: ErrMalformed}
	}
	return n, r.parseBodyTopicProperties(b[at:], be.Uint32(b[4:]) == MagicV2)
}

// bodyLengthOffset returns the byte offset of the body length, the first of a record's three length fields.
func bodyLengthOffset(rec []byte) int {
	at := minRecordSize - lengthFieldsSize
	if rec[sysFlagOffset+3]&FlagBornHostV6 != 0 {
		at += ipv6ExtraBytes
	}
	if rec[sysFlagOffset+3]&FlagStoreHostV6 != 0 {
		at += ipv6ExtraBytes
	}
	return at
}

// TailAt returns the byte offset of the part of an encoded record that follows the body: the length-prefixed topic and properties. If two
// records have the same magic number and the same bytes from that offset on, they have the same topic and properties.
//
// rec must have the length that [RecordSize] returns. The result is -1 if the body does not fit in rec.
func TailAt(rec []byte) int {
	at := bodyLengthOffset(rec) + 4
	if at > len(rec) {
		return -1
	}
	size := int64(int32(binary.BigEndian.Uint32(rec[at-4:])))
	if size < 0 || size > int64(len(rec)-at) {
		return -1
	}
	return at + int(size)
}

// parseBodyTopicProperties decodes the length-prefixed body, topic and properties. b contains at least the four bytes of the body's length.
func (r *Record) parseBodyTopicProperties(b []byte, v2 bool) error {
	size := int64(int32(binary.BigEndian.Uint32(b)))
	if size < 0 || size > int64(len(b)-4) {
		return malformedRecordError("body length", size, int64(len(b)-4))
	}
	r.Body, b = b[4:4+size:4+size], b[4+size:]
	if v2 {
		if len(b) < 2 {
			return malformedRecordError("body length", size, size-2)
		}
		size, b = int64(int16(binary.BigEndian.Uint16(b))), b[2:]
	} else {
		if len(b) < 1 {
			return malformedRecordError("body length", size, size-1)
		}
		size, b = int64(int8(b[0])), b[1:]
	}
	if size < 0 || size > int64(len(b)) {
		return malformedRecordError("topic length", size, int64(len(b)))
	}
	r.Topic, b = b[:size:size], b[size:]
	if len(b) < 2 {
		return malformedRecordError("topic length", size, size-2)
	}
	size, b = int64(int16(binary.BigEndian.Uint16(b))), b[2:]
	if size != int64(len(b)) {
		return malformedRecordError("properties length", size, int64(len(b)))
	}
	r.Properties = b
	return nil
}

func malformedRecordError(field string, actual, limit int64) error {
	return &FormatError{What: "record", Field: field, Actual: actual, Limit: limit, Kind: ErrMalformed}
}

func parseHost(b []byte, v6 bool) (netip.AddrPort, []byte, error) {
	var a netip.Addr
	if v6 {
		a, b = netip.AddrFrom16([16]byte(b)).Unmap(), b[16:]
	} else {
		a, b = netip.AddrFrom4([4]byte(b)), b[4:]
	}
	port := binary.BigEndian.Uint32(b)
	if port > math.MaxUint16 {
		return netip.AddrPort{}, nil, malformedRecordError("port", int64(int32(port)), math.MaxUint16)
	}
	return netip.AddrPortFrom(a, uint16(port)), b[4:], nil
}

// CheckBody verifies the body against its stored CRC. The error is a [*FormatError].
func (r *Record) CheckBody() error {
	if sum := bodyCRC(r.Body); sum != r.BodyCRC {
		return malformedRecordError("body CRC", int64(r.BodyCRC), int64(sum))
	}
	return nil
}
