package commitlog

import (
	"encoding/binary"

	"github.com/metaqio/metaq/message"
)

// mend repairs a single wrong byte in b, which should be exactly the frame at pos, and returns the byte's index. The CRC identifies the
// byte, because each single-byte change gives a different sum. Larger damage occasionally looks the same (n in 16 million frames of n
// bytes), so sound has to confirm the content. Otherwise ok is false, and b is unchanged.
func mend(b []byte, pos message.Position, sound func(Frame) bool) (at int, ok bool) {
	if len(b) < HeaderSize {
		return 0, false
	}
	at, change, ok := wrongByte(b)
	if !ok {
		return 0, false
	}
	b[at] ^= change
	h, why := checkHeader(b, pos, int64(len(b)))
	if why == "" {
		why = checkSupported(&h, b)
	}
	if why != "" || h.Size != len(b) || h.Kind == KindPad || !sound(Frame{Header: h, Payload: b[HeaderSize:]}) {
		b[at] ^= change
		return 0, false
	}
	return at, true
}

// wrongByte finds the only change of one byte that makes the CRC of a frame right.
func wrongByte(b []byte) (at int, change byte, ok bool) {
	diff := checksum(b) ^ binary.BigEndian.Uint32(b[atCRC:])
	if diff == 0 {
		return 0, 0, false
	}
	found := 0
	for i := range 4 { // the sum itself may be wrong
		if diff&^(0xff<<(8*i)) == 0 {
			at, change, found = atCRC+3-i, byte(diff>>(8*i)), found+1
		}
	}
	// What a changed byte makes of the sum is taken back byte by byte, from the end: where nothing but that change is left, it is.
	for i := len(b) - 1; i >= 0; i-- {
		if i == atCount-1 {
			i = atCRC - 1
		}
		k := castagnoliTop[diff>>24]
		if diff ^= castagnoli[k]; diff == 0 {
			at, change, found = i, k, found+1
			break
		}
		diff = diff<<8 | uint32(k)
	}
	return at, change, found == 1
}

// castagnoliTop is the entry of the table of the CRC that has this first byte: there is one for each.
var castagnoliTop = func() (top [256]byte) {
	for k, sum := range castagnoli {
		top[sum>>24] = byte(k)
	}
	return top
}()
