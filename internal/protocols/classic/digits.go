package classic

import (
	"encoding/binary"
	"math/bits"
	"strconv"
)

// Each answer has several numbers. They are converted eight digits at a time, in a register, and stored once.

const everyByte = 0x0101010101010101

// appendHex64 appends 16 upper-case digits.
func appendHex64(dst []byte, v uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, hexDigits(uint32(v>>32))), hexDigits(uint32(v)))
}

func hexDigits(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000FFFF0000FFFF
	x = (x | x<<8) & 0x00FF00FF00FF00FF
	x = (x | x<<4) & (15 * everyByte)
	letters := (x + 6*everyByte) >> 4 & everyByte
	return x + '0'*everyByte + letters*('A'-'9'-1)
}

// appendDecimal is strconv.AppendInt with base 10. It may overwrite up to 7 bytes behind the result.
func appendDecimal(dst []byte, v int64) []byte {
	switch {
	case uint64(v) < 10:
		return append(dst, '0'+byte(v))
	case uint64(v) < 100:
		return append(dst, '0'+byte(v)/10, '0'+byte(v)%10)
	case v < 0:
		return strconv.AppendInt(dst, v, 10)
	case v >= 1e8:
		return binary.LittleEndian.AppendUint64(appendDecimal(dst, v/1e8), decimalDigits(uint64(v%1e8))+'0'*everyByte)
	}
	x := decimalDigits(uint64(v))
	zeros := bits.TrailingZeros64(x|1<<56) / 8
	return binary.LittleEndian.AppendUint64(dst, (x+'0'*everyByte)>>(8*zeros))[:len(dst)+8-zeros]
}

// decimalDigits gives the digits of a number below 1e8, the first in the lowest byte.
func decimalDigits(v uint64) uint64 {
	x := v/1e4 | v%1e4<<32
	high := x * 10486 >> 20 & 0x0000007F0000007F // each half by 100
	x = high | (x-100*high)<<16
	high = x * 103 >> 10 & 0x000F000F000F000F // each quarter by 10
	return high | (x-10*high)<<8
}
