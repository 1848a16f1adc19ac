package cluster

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/metaqio/metaq/internal/raftlog"
)

// After the handshake everything travels in chunks: a length (u32, big-endian) and so many bytes. Requests and answers are a chunk of JSON each. A message
// of raft is a chunk with its header, and one for each frame, as that lies in the log.
const (
	maxHeader = 1 << 20
	maxFrame  = 32 << 20 // twice the largest batch of a shard
)

func writeChunk(w io.Writer, b []byte) error {
	if _, err := w.Write(binary.BigEndian.AppendUint32(nil, uint32(len(b)))); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

func readChunk(r io.Reader, limit uint32) ([]byte, error) {
	var word [4]byte
	if _, err := io.ReadFull(r, word[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(word[:])
	if size > limit {
		return nil, fmt.Errorf("a chunk has %d bytes, the limit is %d", size, limit)
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	return b, err
}

func writeJSON(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeChunk(w, b)
}

func readJSON(r io.Reader, v any) error {
	b, err := readChunk(r, maxHeader)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}

func writeMessage(w io.Writer, m *raftlog.Message) error {
	header, err := m.AppendHeader(nil)
	if err == nil {
		err = writeChunk(w, header)
	}
	for i := 0; err == nil && i < len(m.Frames); i++ {
		err = writeChunk(w, m.Frames[i])
	}
	return err
}

func readMessage(r io.Reader) (m raftlog.Message, err error) {
	header, err := readChunk(r, maxHeader)
	if err == nil {
		m, err = raftlog.ParseHeader(header)
	}
	for i := 0; err == nil && i < len(m.Frames); i++ {
		m.Frames[i], err = readChunk(r, maxFrame)
	}
	return m, err
}

// weight is about how many bytes of memory a message takes.
func weight(m *raftlog.Message) int {
	const overhead = 256
	n := overhead
	for _, f := range m.Frames {
		n += overhead + len(f)
	}
	return n
}
