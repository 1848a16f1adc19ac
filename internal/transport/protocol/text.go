package protocol

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

const lowerHex = "0123456789abcdef"

// plain marks the bytes that stand for themselves in a JSON string.
var plain = func() (t [256]bool) {
	for c := range t {
		t[c] = c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\'
	}
	return t
}()

// AppendJSONString appends s as a JSON string with its quotes. Control characters,
// which separate the properties of a message, become \u0001 and so on; what is not
// ASCII stays UTF-8; bytes that are no UTF-8 become U+FFFD, so that the result is
// always legal.
func AppendJSONString[S ~string | ~[]byte](dst []byte, s S) []byte {
	return appendString(dst, s, false)
}

func appendString[S ~string | ~[]byte](dst []byte, s S, ascii bool) []byte {
	dst = append(dst, '"')
	start := 0
	for i := plainWords(s); i < len(s); {
		if plain[s[i]] {
			i++
			continue
		}
		if s[i] < utf8.RuneSelf {
			dst = appendEscape(append(dst, s[start:i]...), s[i])
			i++
			start = i
			continue
		}
		r, n := utf8.DecodeRuneInString(string(s[i:min(i+utf8.UTFMax, len(s))]))
		if ascii || r == utf8.RuneError && n == 1 {
			dst = appendUnicode(append(dst, s[start:i]...), r)
			start = i + n
		}
		i += n
	}
	return append(append(dst, s[start:]...), '"')
}

// plainWords is how many bytes s begins with that stand for themselves, as far as eight of them at once do.
func plainWords[S ~string | ~[]byte](s S) (n int) {
	for ; len(s)-n >= 8; n += 8 {
		w := s[n : n+8]
		x := uint64(w[0]) | uint64(w[1])<<8 | uint64(w[2])<<16 | uint64(w[3])<<24 | uint64(w[4])<<32 | uint64(w[5])<<40 | uint64(w[6])<<48 | uint64(w[7])<<56
		control := (x - ' '*everyByte) &^ x
		if (x|control|zeroBytes(x^'"'*everyByte)|zeroBytes(x^'\\'*everyByte))&topBits != 0 {
			break
		}
	}
	return n
}

const (
	everyByte = 0x0101010101010101
	topBits   = 0x80 * everyByte
)

// zeroBytes has the top bit of the first zero byte of x set, and none when there is no zero byte.
func zeroBytes(x uint64) uint64 { return (x - everyByte) &^ x & topBits }

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '"', '\\':
		return append(dst, '\\', c)
	case '\n':
		return append(dst, '\\', 'n')
	case '\r':
		return append(dst, '\\', 'r')
	case '\t':
		return append(dst, '\\', 't')
	case '\b':
		return append(dst, '\\', 'b')
	case '\f':
		return append(dst, '\\', 'f')
	}
	return append(dst, '\\', 'u', '0', '0', lowerHex[c>>4], lowerHex[c&15])
}

func appendUnicode(dst []byte, r rune) []byte {
	if r > 0xFFFF {
		hi, lo := utf16.EncodeRune(r)
		return appendUnicode(appendUnicode(dst, hi), lo)
	}
	return append(dst, '\\', 'u', lowerHex[r>>12], lowerHex[r>>8&15], lowerHex[r>>4&15], lowerHex[r&15])
}

// appendUnescaped appends the meaning of the text between the quotes of a JSON
// string. A \ that begins no escape stands for itself: the scanners let none pass,
// and a caller who made one up loses nothing.
func appendUnescaped(dst, raw []byte) []byte {
	dst = slices.Grow(dst, len(raw)) // no escape is shorter than what it stands for
	out, n, i := dst[:cap(dst)], len(dst), 0
	for i < len(raw) {
		if i+8 <= len(raw) {
			x := word(raw[i : i+8])
			binary.LittleEndian.PutUint64(out[n:n+8], x)
			found := zeroBytes(x ^ '\\'*everyByte)
			if found == 0 {
				i, n = i+8, n+8
				continue
			}
			before := bits.TrailingZeros64(found) >> 3
			i, n = i+before, n+before
		}
		switch rest := raw[i:]; {
		case len(rest) >= 6 && string(rest[:5]) == `\u000` && hexValue[rest[5]] < 16: // what separates properties
			out[n], i, n = hexValue[rest[5]], i+6, n+1
		case len(rest) < 2 || rest[0] != '\\':
			out[n], i, n = rest[0], i+1, n+1
		default:
			dst, rest = appendMeaning(out[:n], rest)
			i, n = len(raw)-len(rest), len(dst)
		}
	}
	return out[:n]
}

// appendMeaning appends what the escape that raw begins with stands for, and returns what follows it.
func appendMeaning(dst, raw []byte) (out, rest []byte) {
	if raw[1] == 'u' && len(raw) >= 6 {
		r, ok := hex4(raw[2:])
		if !ok {
			return append(dst, '\\'), raw[1:]
		}
		raw = raw[6:]
		if utf16.IsSurrogate(r) {
			r, raw = surrogates(r, raw)
		}
		return utf8.AppendRune(dst, r), raw
	}
	if c := escaped[raw[1]]; c != 0 {
		return append(dst, c), raw[2:]
	}
	return append(dst, '\\'), raw[1:]
}

// surrogates joins hi with a low surrogate that raw begins with; alone it is U+FFFD.
func surrogates(hi rune, raw []byte) (rune, []byte) {
	if len(raw) >= 6 && raw[0] == '\\' && raw[1] == 'u' {
		if lo, ok := hex4(raw[2:]); ok {
			if r := utf16.DecodeRune(hi, lo); r != utf8.RuneError {
				return r, raw[6:]
			}
		}
	}
	return utf8.RuneError, raw
}

// escaped gives what a byte behind a \ stands for, 0 for none. \' is a courtesy to
// single-quoted text.
var escaped = [256]byte{
	'"': '"', '\'': '\'', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t',
}

// hexValue gives the value of a hex digit, or 0xFF.
var hexValue = func() (t [256]byte) {
	for i := range t {
		t[i] = 0xFF
	}
	for i := range byte(16) {
		t[lowerHex[i]] = i
		t["0123456789ABCDEF"[i]] = i
	}
	return t
}()

func hex4(b []byte) (rune, bool) {
	_ = b[3]
	v0, v1, v2, v3 := hexValue[b[0]], hexValue[b[1]], hexValue[b[2]], hexValue[b[3]]
	return rune(v0)<<12 | rune(v1)<<8 | rune(v2)<<4 | rune(v3), v0|v1|v2|v3 < 16
}
