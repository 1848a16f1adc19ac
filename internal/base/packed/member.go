package packed

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/metaqio/metaq/message"
)

const (
	// MaxDistance is how far behind the start of its base a member may begin, in bytes.
	MaxDistance = 16 << 10
	// MinBytes and MaxBytes bound the size of a member.
	MinBytes, MaxBytes = 12, 4 << 10

	maxBody, maxMiddle = 1 << 10, 1 << 10
)

// The layout of a member. Part of the on-disk format.
const (
	memberBit = 0x80 // of the first byte
	// CheckAt is the byte of the check whose top bit stands for that of the body's CRC.
	CheckAt = 2
	maskAt  = 6

	hasQueue, hasFlag, hasBornTime, hasBornHost = 1, 2, 4, 8
)

// The layout of a classic record.
const (
	magicAt, crcAt, queueAt, flagAt, offsetAt, positionAt, sysFlagAt, bornTimeAt, bornHostAt = 4, 8, 12, 16, 20, 28, 36, 40, 48

	minRecord = 91
)

var (
	be         = binary.BigEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// IsMember reports whether stored bytes, which are not empty, begin with a member.
func IsMember(stored []byte) bool { return stored[0]&memberBit != 0 }

// Distance is how many bytes before a member its base begins; 0 if the bytes are no member.
func Distance(stored []byte) int {
	if len(stored) < MinBytes || !IsMember(stored) {
		return 0
	}
	if d := int(be.Uint16(stored) &^ (memberBit << 8)); d >= minRecord && d <= MaxDistance {
		return d
	}
	return 0
}

// Base is a classic record that members refer to. It aliases the record.
type Base struct {
	head    []byte // up to the body's length
	tail    []byte // topic and properties, each behind its length
	propsAt int    // in the tail
	timeAt  int    // of the store time, which follows the born host
	seed    uint32 // of the members' checks
	seeded  bool
	suffix  int // length of the suffix that the last packed member shared with the base; the next member probably shares it too

	keyAt, keyEnd int // of the unique key's value in the properties; keyAt is 0 until findKey has run
}

// Set makes the first record in stored the base, and reports whether stored begins with a record.
func (b *Base) Set(stored []byte) bool {
	size, err := message.RecordSize(stored)
	if err != nil {
		return false
	}
	record := stored[:size]
	tailAt := message.TailAt(record)
	if tailAt < 0 || size-tailAt < 3 {
		return false
	}
	b.tail, b.timeAt, b.seeded, b.keyAt = record[tailAt:], message.StoreTimeAt(record), false, 0
	b.propsAt = 3 + int(b.tail[0])
	if be.Uint32(record[magicAt:]) == message.MagicV2 {
		b.propsAt = 4 + int(be.Uint16(b.tail))
	}
	hosts := bits.OnesCount32(be.Uint32(record[sysFlagAt:]) & (message.FlagBornHostV6 | message.FlagStoreHostV6))
	b.head = record[:84+12*hosts]
	return b.propsAt <= len(b.tail) && int(be.Uint16(b.tail[b.propsAt-2:])) == len(b.tail)-b.propsAt
}

// Position returns the log position that is stored in the base record.
func (b *Base) Position() message.Position { return message.Position(be.Uint64(b.head[positionAt:])) }

// checksum covers the base without its body, the distance, and the fields of a member.
func (b *Base) checksum(distance int, fields []byte) uint32 {
	if !b.seeded {
		b.seed, b.seeded = crc32.Update(crc32.Checksum(b.head[queueAt:], castagnoli), castagnoli, b.tail), true
	}
	return crc32.Update(b.seed^uint32(distance), castagnoli, fields) &^ (1 << 31)
}

// hasTopicOf reports whether a record, whose tail is given, is of the base's topic.
func (b *Base) hasTopicOf(record, tail []byte) bool {
	return len(tail) >= b.propsAt && be.Uint32(record[magicAt:]) == be.Uint32(b.head[magicAt:]) && bytes.Equal(tail[:b.propsAt-2], b.tail[:b.propsAt-2])
}

// appendMember appends a record of the base's topic as a member, unless it differs in a field that members lack. A member is smaller than its record.
func (b *Base) appendMember(dst, record, tail []byte) (_ []byte, ok bool) {
	base, headBytes := b.head, len(b.head)
	distance := int64(be.Uint64(record[positionAt:]) - be.Uint64(base[positionAt:]))
	if distance < minRecord || distance > MaxDistance || be.Uint32(record[sysFlagAt:]) != be.Uint32(base[sysFlagAt:]) ||
		!bytes.Equal(record[b.timeAt:headBytes], base[b.timeAt:]) {
		return dst, false
	}
	body, props, baseProps := record[headBytes+4:len(record)-len(tail)], tail[b.propsAt:], b.tail[b.propsAt:]
	prefix, suffix := commonPrefix(props, baseProps), b.suffix
	if rest := min(len(props), len(baseProps)) - prefix; suffix == 0 || suffix > rest || !bytes.Equal(props[len(props)-suffix:], baseProps[len(baseProps)-suffix:]) {
		suffix = 0
	}
	suffix += commonSuffix(props[prefix:len(props)-suffix], baseProps[prefix:len(baseProps)-suffix])
	b.suffix = suffix
	middle := props[prefix : len(props)-suffix]
	if len(middle) > maxMiddle || int(be.Uint16(tail[b.propsAt-2:])) != len(props) {
		return dst, false
	}
	start, mask := len(dst), byte(0)
	dst = append(dst, byte(distance>>8)|memberBit, byte(distance), 0, 0, 0, 0, 0)
	dst = binary.AppendVarint(dst, int64(be.Uint64(record[offsetAt:])-be.Uint64(base[offsetAt:])))
	if d := be.Uint32(record[queueAt:]) - be.Uint32(base[queueAt:]); d != 0 {
		dst, mask = binary.AppendVarint(dst, int64(int32(d))), mask|hasQueue
	}
	if d := be.Uint32(record[flagAt:]) - be.Uint32(base[flagAt:]); d != 0 {
		dst, mask = binary.AppendVarint(dst, int64(int32(d))), mask|hasFlag
	}
	if d := be.Uint64(record[bornTimeAt:]) - be.Uint64(base[bornTimeAt:]); d != 0 {
		dst, mask = binary.AppendVarint(dst, int64(d)), mask|hasBornTime
	}
	if host := record[bornHostAt:b.timeAt]; !bytes.Equal(host, base[bornHostAt:b.timeAt]) {
		dst, mask = append(dst, host...), mask|hasBornHost
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(prefix)), uint64(suffix))
	dst = append(binary.AppendUvarint(dst, uint64(len(middle))), middle...)
	dst = binary.AppendUvarint(dst, uint64(len(body)))
	dst[start+maskAt] = mask
	be.PutUint32(dst[start+CheckAt:], be.Uint32(record[crcAt:])^b.checksum(int(distance), dst[start+maskAt:]))
	return append(dst, body...), true
}

// difference is the fields of a member.
type difference struct {
	distance, prefix, suffix      int
	offset, queue, flag, bornTime int64
	bornHost, middle, body        []byte
	middleAt, size                int // in the stored bytes
}

// read reports whether stored bytes begin with a well-formed member of a base.
func (d *difference) read(b *Base, stored []byte) bool {
	if d.distance = Distance(stored); d.distance == 0 {
		return false
	}
	mask := stored[maskAt]
	offset, at := uvarint(stored, maskAt+1)
	d.offset = zigzag(offset)
	if mask != 0 {
		at = d.readOptional(b, stored, at)
	}
	prefix, at := uvarint(stored, at)
	suffix, at := uvarint(stored, at)
	middle, at := uvarint(stored, at)
	if middle > maxMiddle {
		return false
	}
	d.middleAt = at
	body, at := uvarint(stored, at+int(middle))
	baseProps := uint64(len(b.tail) - b.propsAt)
	if body > maxBody || at+int(body) > len(stored) || mask >= 2*hasBornHost || prefix > baseProps || suffix > baseProps-prefix {
		return false
	}
	d.prefix, d.suffix, d.size = int(prefix), int(suffix), at+int(body)
	d.middle, d.body = stored[d.middleAt:][:middle], stored[at:d.size:d.size]
	return true
}

// readOptional reads the fields that the mask selects, and returns where they end.
func (d *difference) readOptional(b *Base, stored []byte, at int) int {
	mask, v := stored[maskAt], uint64(0)
	if mask&hasQueue != 0 {
		v, at = uvarint(stored, at)
		d.queue = zigzag(v)
	}
	if mask&hasFlag != 0 {
		v, at = uvarint(stored, at)
		d.flag = zigzag(v)
	}
	if mask&hasBornTime != 0 {
		v, at = uvarint(stored, at)
		d.bornTime = zigzag(v)
	}
	if mask&hasBornHost != 0 {
		from := at
		at += b.timeAt - bornHostAt
		if at <= len(stored) {
			d.bornHost = stored[from:at]
		}
	}
	return at
}

func (d *difference) properties() int { return d.prefix + len(d.middle) + d.suffix }

func (d *difference) classicSize(b *Base) int {
	return len(b.head) + 4 + len(d.body) + b.propsAt + d.properties()
}

// Expand appends the classic record of the member that stored bytes begin with, and returns the member's size. That is 0, with dst as it was, if
// the member is malformed. Other damage shows in the record as a wrong CRC of its body.
func (b *Base) Expand(dst, stored []byte) (_ []byte, size int) {
	var d difference
	if !d.read(b, stored) {
		return dst, 0
	}
	start, total := len(dst), d.classicSize(b)
	dst = slices.Grow(dst, total)[:start+total]
	out := dst[start:]
	at := copy(out, b.head)
	head := (*[bornHostAt]byte)(out)
	be.PutUint32(head[:], uint32(total))
	be.PutUint32(head[crcAt:], be.Uint32(stored[CheckAt:])^b.checksum(d.distance, stored[maskAt:d.size-len(d.body)]))
	be.PutUint32(head[queueAt:], be.Uint32(b.head[queueAt:])+uint32(d.queue))
	be.PutUint32(head[flagAt:], be.Uint32(b.head[flagAt:])+uint32(d.flag))
	be.PutUint64(head[offsetAt:], be.Uint64(b.head[offsetAt:])+uint64(d.offset))
	be.PutUint64(head[positionAt:], be.Uint64(b.head[positionAt:])+uint64(d.distance))
	be.PutUint64(head[bornTimeAt:], be.Uint64(b.head[bornTimeAt:])+uint64(d.bornTime))
	if d.bornHost != nil {
		copy(out[bornHostAt:], d.bornHost)
	}
	be.PutUint32(out[at:], uint32(len(d.body)))
	tail := out[at+4+copy(out[at+4:], d.body):]
	at = copy(tail, b.tail[:b.propsAt+d.prefix])
	be.PutUint16(tail[b.propsAt-2:], uint16(d.properties()))
	copy(tail[at+copy(tail[at:], d.middle):], b.tail[len(b.tail)-d.suffix:])
	return dst, d.size
}

// uvarint decodes the number at b[at:], and returns the index behind it. After an error, that index is beyond b. Unlike binary.Uvarint,
// the function is inlined.
func uvarint(b []byte, at int) (v uint64, next int) {
	for shift := 0; uint(at) < uint(len(b)) && shift < 64; shift += 7 {
		c := b[at]
		v |= uint64(c&0x7F) << (shift & 63)
		at++
		if c < 0x80 {
			return v, at
		}
	}
	return 0, len(b) + 1
}

func zigzag(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }

func commonPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for ; n+8 <= most; n += 8 {
		if x := be.Uint64(a[n:]) ^ be.Uint64(b[n:]); x != 0 {
			return n + bits.LeadingZeros64(x)/8
		}
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for ; n+8 <= most; n += 8 {
		if x := be.Uint64(a[len(a)-n-8:]) ^ be.Uint64(b[len(b)-n-8:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < most && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}
