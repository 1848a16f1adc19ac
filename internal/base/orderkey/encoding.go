package orderkey

import (
	"bytes"
	"encoding/base64"
	"slices"
	"unicode/utf8"
)

// EncodedPrefix begins the text of a key of Kafka that is not plain text. Part of the on-disk format.
const EncodedPrefix = "base64:"

var b64 = base64.StdEncoding.Strict()

// IsPlain reports whether every client can read bytes as the name or value of a property.
func IsPlain(b []byte) bool {
	return len(b) > 0 && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' }) && utf8.Valid(b)
}

func needsEncoding(key []byte) bool {
	return !IsPlain(key) || bytes.HasPrefix(key, []byte(EncodedPrefix))
}

// Encode returns the text by which a property holds a key of Kafka.
func Encode(key []byte) []byte {
	if needsEncoding(key) {
		return b64.AppendEncode([]byte(EncodedPrefix), key)
	}
	return key
}

// Decode reverses [Encode]. Any other text is its own key.
func Decode(text []byte) []byte {
	if encoded, ok := bytes.CutPrefix(text, []byte(EncodedPrefix)); ok {
		if key, err := b64.AppendDecode([]byte{}, encoded); err == nil && needsEncoding(key) {
			return key
		}
	}
	return text
}
