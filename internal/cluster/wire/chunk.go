package wire

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
)

// MaxChunk bounds the bytes of every chunk but a frame of the log.
const MaxChunk = 1 << 20

// ReadChunk reads one chunk into the slice that buffer returns. word is scratch space for the length prefix.
func ReadChunk(r io.Reader, word []byte, limit uint32, buffer func(size int) []byte) ([]byte, error) {
	if _, err := io.ReadFull(r, word[:4]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(word[:4])
	if size > limit {
		return nil, fmt.Errorf("a chunk has %d bytes, the limit is %d", size, limit)
	}
	b := buffer(int(size))
	_, err := io.ReadFull(r, b)
	return b, err
}

// WriteJSON writes a value as one chunk.
func WriteJSON(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// ReadJSON reads a value from one chunk.
func ReadJSON(r io.Reader, v any) error {
	b, err := ReadChunk(r, make([]byte, 4), MaxChunk, func(size int) []byte { return make([]byte, size) })
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

// Exchange writes a request and reads its answer.
func Exchange(c net.Conn, out, in any) error {
	if err := WriteJSON(c, out); err != nil {
		return err
	}
	return ReadJSON(c, in)
}
