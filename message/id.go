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

// AppendOffsetID appends an offset ID to dst. An offset ID is a message ID that says where the message is stored: the broker's address and
// port, and the log position, in upper-case hex. It has 32 characters for IPv4 and 56 for IPv6. Admin tools connect to the address in the
// ID, so host must be reachable for them.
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

// A uniqueKeyGenerator generates unique keys, the message IDs that producers assign. A key has RocketMQ's layout: IP address, process ID,
// Java class loader hash, milliseconds since the start of the month (local time), and a counter.
//
// The address and the hash are random numbers here, because containers often have the same addresses and process IDs. RocketMQ's tools read
// only the time from a key, to search for the message.
type uniqueKeyGenerator struct {
	last  atomic.Uint64 // time and counter of the newest key: (ms since 1970) << 16 | counter
	month atomic.Pointer[calendarMonth]
	host  [4]byte
	pid   uint16
	salt  uint32
}

// A calendarMonth is a month in local time. A unique key contains the milliseconds since the start of the month in which it was generated.
type calendarMonth struct {
	start, end uint64 // bounds of the month, in ms since 1970; end is exclusive
	number     uint32 // year*12 + month; added to a key's random part, so that keys of different months differ
}

var globalKeyGenerator = newUniqueKeyGenerator()

func newUniqueKeyGenerator() *uniqueKeyGenerator {
	var b [8]byte
	rand.Read(b[:]) // returns no error: on failure, crypto/rand terminates the process
	return &uniqueKeyGenerator{host: [4]byte(b[:4]), pid: uint16(os.Getpid()), salt: binary.BigEndian.Uint32(b[4:])}
}

// reserveTimeAndCounter reserves n consecutive values for the variable part of a unique key, and returns the first. A value is the time in
// ms since 1970, followed by a 16-bit counter. The values always increase, even if the clock stops or goes back.
func (k *uniqueKeyGenerator) reserveTimeAndCounter(nowMs, n uint64) uint64 {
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
	return k.appendKey(dst, k.reserveTimeAndCounter(uint64(now.UnixMilli()), 1))
}

// appendKey appends a unique key to dst, in hex. v is the key's time and counter, as returned by reserveTimeAndCounter.
func (k *uniqueKeyGenerator) appendKey(dst []byte, v uint64) []byte {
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

// AppendUniqueKey appends a new unique key, a message ID of 32 upper-case hex digits, to dst. The keys of one process never repeat, even if
// the clock goes back.
func AppendUniqueKey(dst []byte) []byte { return globalKeyGenerator.appendNewKey(dst, time.Now()) }

// NewUniqueKey returns a new unique message ID; see [AppendUniqueKey].
func NewUniqueKey() string {
	var buf [2 * uniqueKeySize]byte
	return string(AppendUniqueKey(buf[:0]))
}

// A KeySequence generates unique message IDs (the values of [PropertyUniqueKey]) in bulk. Unlike [AppendUniqueKey], it reads the clock only
// once per 64 IDs, which suits bursts of messages. The zero value is ready for use by one goroutine at a time. A sequence that has been
// used must not be copied.
type KeySequence struct {
	next, end uint64
	last      [2 * uniqueKeySize]byte
}

// Append appends a new unique key.
func (s *KeySequence) Append(dst []byte) []byte {
	const reserved = 64
	fresh := s.next == s.end
	if fresh {
		s.next = globalKeyGenerator.reserveTimeAndCounter(uint64(time.Now().UnixMilli()), reserved)
		s.end = s.next + reserved
	}
	v := s.next
	s.next++
	if fresh || v%256 == 0 { // re-encode the cached key only if more than its last two hex digits change
		globalKeyGenerator.appendKey(s.last[:0], v)
	}
	return append(append(dst, s.last[:len(s.last)-2]...), upperHex[v>>4&15], upperHex[v&15])
}
