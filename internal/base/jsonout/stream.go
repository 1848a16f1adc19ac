package jsonout

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"io"
	"reflect"
	"unicode/utf8"
)

const (
	longValue  = 1 << 10  // bytes above which a string or byte slice is written in pieces
	pieceBytes = 30 << 10 // a multiple of three, so that pieces of base64 have no padding
	// A placeholder is the base64 of random bytes and an index. Both lengths are multiples of three.
	randomBytes, indexBytes = 18, 6
)

// Stream writes the encoding of [Normalize](v) to w. Long strings and byte slices are encoded in pieces to save memory, because escapes
// make a text up to six times as long. encode is like [json.Marshal], and may indent. A write error ends the output.
func Stream(w io.Writer, v any, encode func(any) ([]byte, error)) error {
	long := new(longValues)
	_, _ = rand.Read(long.random[:]) // it never fails
	data, err := encode(long.replace(v))
	if err != nil {
		return err
	}
	if len(long.values) == 0 {
		_, err = w.Write(data)
		return err
	}
	out, marker := bufio.NewWriterSize(w, 2*pieceBytes), base64.StdEncoding.AppendEncode(nil, long.random[:])
	for {
		before, after, found := bytes.Cut(data, marker)
		_, _ = out.Write(before)
		if !found { // Flush reports the error
			return out.Flush()
		}
		var index [8]byte
		digits := base64.StdEncoding.EncodedLen(indexBytes)
		if _, err := base64.StdEncoding.Decode(index[:], after[:digits]); err != nil {
			return err
		}
		if err := writePieces(out, long.values[binary.LittleEndian.Uint64(index[:])], encode); err != nil {
			return err
		}
		data = after[digits:]
	}
}

// longValues are the strings and byte slices that placeholders stand for.
type longValues struct {
	random [randomBytes]byte
	values []any
}

func (l *longValues) replace(v any) any {
	if v == nil {
		return nil
	}
	return normalizer{l}.normalized(reflect.ValueOf(v)).Elem().Interface()
}

// take puts a placeholder in place of a long string or byte slice, and reports whether it has.
func (l *longValues) take(v reflect.Value) bool {
	isText := v.Kind() == reflect.String
	if !isText && v.Type() != reflect.TypeFor[[]byte]() || v.Len() <= longValue || !v.CanSet() || encodesItself(v.Type()) {
		return false
	}
	placeholder := binary.LittleEndian.AppendUint64(l.random[:], uint64(len(l.values)))[:randomBytes+indexBytes]
	if isText {
		l.values = append(l.values, v.String())
		v.SetString(base64.StdEncoding.EncodeToString(placeholder))
	} else {
		l.values = append(l.values, v.Bytes())
		v.SetBytes(placeholder)
	}
	return true
}

// writePieces writes what stands between the quotation marks of a value.
func writePieces(w io.Writer, value any, encode func(any) ([]byte, error)) error {
	text, _ := value.(string)
	raw, _ := value.([]byte)
	for len(text)+len(raw) > 0 {
		var piece any
		if n := min(len(raw), pieceBytes); n > 0 {
			piece, raw = raw[:n], raw[n:]
		} else {
			n = min(len(text), pieceBytes)
			for end := n + utf8.UTFMax - 1; n < min(end, len(text)) && !utf8.RuneStart(text[n]); {
				n++
			}
			piece, text = text[:n], text[n:]
		}
		quoted, err := encode(piece)
		if err == nil {
			_, err = w.Write(quoted[1:bytes.LastIndexByte(quoted, '"')])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
