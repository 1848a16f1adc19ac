package replication

import (
	"encoding/binary"
	"io"
	"net"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// A message of raft is a chunk with its header, and one for each frame, as that lies in the log.
const maxFrame = 32 << 20 // twice the largest batch of a shard

// copyBytes is the size up to which a frame is copied behind its header, so that they are written as one piece.
const copyBytes = 32 << 10

// encoder writes messages with one system call, and reuses its memory.
type encoder struct {
	small          []byte // headers, lengths and short frames
	parts, writing net.Buffers
}

// write writes the messages and, if that succeeds, releases them.
func (e *encoder) write(w io.Writer, messages ...raftlog.Message) (err error) {
	b, parts, from := e.small[:0], e.parts[:0], 0
	for i := range messages {
		at := len(b)
		if b, err = messages[i].AppendHeader(append(b, 0, 0, 0, 0)); err != nil {
			return err
		}
		binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
		for _, f := range messages[i].Frames {
			if b = binary.BigEndian.AppendUint32(b, uint32(len(f))); len(f) <= copyBytes && len(b) < bufferBytes {
				b = append(b, f...)
			} else {
				parts, from = append(parts, b[from:], f), len(b)
			}
		}
	}
	if from < len(b) {
		parts = append(parts, b[from:])
	}
	e.small, e.parts, e.writing = b, parts, parts
	if _, err := e.writing.WriteTo(w); err != nil {
		return err
	}
	for i := range messages {
		messages[i].Release()
	}
	return nil
}

// decoder reads messages, and reuses its memory.
type decoder struct {
	word   [4]byte
	header []byte
}

func (d *decoder) read(r io.Reader) (m raftlog.Message, err error) {
	d.header, err = wire.ReadChunk(r, d.word[:], wire.MaxChunk, func(size int) []byte { return slices.Grow(d.header[:0], size)[:size] })
	if err == nil {
		m, err = raftlog.ParseHeader(d.header)
	}
	for i := 0; err == nil && i < len(m.Frames); i++ {
		m.Frames[i], err = wire.ReadChunk(r, d.word[:], maxFrame, m.Buffer)
	}
	return m, err
}

// weight returns about how many bytes of memory a message takes.
func weight(m *raftlog.Message) int {
	const overhead = 256
	n := overhead
	for _, f := range m.Frames {
		n += overhead + cap(f)
	}
	return n
}
