package message

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"math"
	"net/netip"
	"os"
	"sync/atomic"
	"time"
)

const (
	upperHex      = "0123456789ABCDEF"
	offsetIDLenV4 = 32 // length in characters of an offset ID with an IPv4 address
	offsetIDLenV6 = 56 // length in characters of an offset ID with an IPv6 address
	uniqueKeySize = 16 // length in bytes of a unique key, before hex encoding
)

func appendHex(dst, b []byte) []byte {
	for _, c := range b {
		dst = append(dst, upperHex[c>>4], upperHex[c&15])
	}
	return dst
}

// AppendOffsetID appends an offset ID, which says where a message is stored: address, port and log position in upper-case hex, 32
// characters for IPv4 and 56 for IPv6. Tools connect to the address, so it must be reachable for them.
func AppendOffsetID(dst []byte, host netip.AddrPort, p Position) []byte {
	var buf [28]byte
	b := appendHost(buf[:0], host.Addr().Unmap(), host.Port())
	b = binary.BigEndian.AppendUint64(b, uint64(p))
	return appendHex(dst, b)
}

// ParseOffsetID parses an ID made by [AppendOffsetID], in upper or lower case. The error is a [*FormatError].
func ParseOffsetID(s string) (netip.AddrPort, Position, error) {
	if len(s) != offsetIDLenV4 && len(s) != offsetIDLenV6 {
		return netip.AddrPort{}, 0, offsetIDError("characters", int64(len(s)), offsetIDLenV4)
	}
	b, err := hex.DecodeString(s)
	if err != nil {
		return netip.AddrPort{}, 0, offsetIDError("hex digits", 0, int64(len(s)))
	}
	host, rest, err := parseHost(b, len(s) == offsetIDLenV6)
	if err != nil {
		return netip.AddrPort{}, 0, offsetIDError("port", int64(binary.BigEndian.Uint32(b[len(b)-12:])), math.MaxUint16)
	}
	p := int64(binary.BigEndian.Uint64(rest))
	if p < 0 {
		return netip.AddrPort{}, 0, offsetIDError("position", p, math.MaxInt64)
	}
	return host, Position(p), nil
}

func offsetIDError(field string, actual, limit int64) error {
	return &FormatError{What: "offset id", Field: field, Actual: actual, Limit: limit, Kind: ErrMalformed}
}

// A keySource generates unique keys in RocketMQ's layout: address, process ID, class loader hash, milliseconds since the start of the month
// (local time), counter. Tools use only the time, to find a message. The address and the hash are random here, because containers often
// have the same addresses and process IDs.
type uniqueKeyGenerator struct {
	last  atomic.Uint64 // stamp of the newest key: (ms since 1970) << 16 | counter
	month atomic.Pointer[calendarMonth]
	host  [4]byte
	pid   uint16
	salt  uint32
}

// A month is a calendar month in local time. The time in a key is relative to the start of its month.
type calendarMonth struct {
	start, end uint64 // ms since 1970
	number     uint32 // added to the salt, so that keys of different months differ
}

var globalKeyGenerator = newUniqueKeyGenerator()

func newUniqueKeyGenerator() *uniqueKeyGenerator {
	var b [8]byte
	rand.Read(b[:]) // never fails: crypto/rand ends the process instead
	return &uniqueKeyGenerator{host: [4]byte(b[:4]), pid: uint16(os.Getpid()), salt: binary.BigEndian.Uint32(b[4:])}
}

// reserveStamps reserves n consecutive stamps (time and counter) and returns the first. Stamps never repeat: if the clock stops or goes back, they
// run ahead of the clock.
func (k *uniqueKeyGenerator) reserveStamps(nowMs, n uint64) uint64 {
	for {
		last := k.last.Load()
		v := max(last+1, nowMs<<16)
		if k.last.CompareAndSwap(last, v+n-1) {
			return v
		}
	}
}

// monthOf returns the month that contains a time in ms since 1970. The last result is cached.
func (k *uniqueKeyGenerator) monthOf(ms uint64) *calendarMonth {
	if m := k.month.Load(); m != nil && ms >= m.start && ms < m.end {
		return m
	}
	t := time.UnixMilli(int64(ms))
	y, mon, _ := t.Date()
	m := &calendarMonth{
		start:  uint64(time.Date(y, mon, 1, 0, 0, 0, 0, t.Location()).UnixMilli()),
		end:    uint64(time.Date(y, mon+1, 1, 0, 0, 0, 0, t.Location()).UnixMilli()),
		number: uint32(y)*12 + uint32(mon),
	}
	k.month.Store(m)
	return m
}

func (k *uniqueKeyGenerator) appendNewKey(dst []byte, now time.Time) []byte {
	return k.appendKeyForStamp(dst, k.reserveStamps(uint64(now.UnixMilli()), 1))
}

// appendKeyForStamp appends the key for the stamp v, in hex.
func (k *uniqueKeyGenerator) appendKeyForStamp(dst []byte, v uint64) []byte {
	ms := v >> 16
	m := k.monthOf(ms)
	var b [uniqueKeySize]byte
	copy(b[:], k.host[:])
	binary.BigEndian.PutUint16(b[4:], k.pid)
	binary.BigEndian.PutUint32(b[6:], k.salt+m.number)
	binary.BigEndian.PutUint32(b[10:], uint32(ms-m.start))
	binary.BigEndian.PutUint16(b[14:], uint16(v))
	return appendHex(dst, b[:])
}

// AppendUniqueKey appends a new unique message ID of 32 upper-case hex digits. Keys of one process never repeat, even if its clock goes
// back.
func AppendUniqueKey(dst []byte) []byte { return globalKeyGenerator.appendNewKey(dst, time.Now()) }

// NewUniqueKey returns a new unique message ID; see [AppendUniqueKey].
func NewUniqueKey() string {
	var buf [2 * uniqueKeySize]byte
	return string(AppendUniqueKey(buf[:0]))
}

// A KeySequence generates keys like [AppendUniqueKey], but reads the clock only once per 64 keys, which suits bursts of messages. The zero
// value is ready for use by one goroutine at a time. A sequence that has been used must not be copied.
type KeySequence struct {
	next, end uint64
	last      [2 * uniqueKeySize]byte
}

// Append appends a new unique key.
func (s *KeySequence) Append(dst []byte) []byte {
	const reserved = 64
	fresh := s.next == s.end
	if fresh {
		s.next = globalKeyGenerator.reserveStamps(uint64(time.Now().UnixMilli()), reserved)
		s.end = s.next + reserved
	}
	v := s.next
	s.next++
	if fresh || v%256 == 0 { // otherwise only the last two digits change
		globalKeyGenerator.appendKeyForStamp(s.last[:0], v)
	}
	return append(append(dst, s.last[:len(s.last)-2]...), upperHex[v>>4&15], upperHex[v&15])
}
