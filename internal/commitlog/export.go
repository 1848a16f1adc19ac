package commitlog

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

const pieceBytes = 1 << 20

// piece is a part of a segment on its way to another replica. An empty one ends an export.
type piece struct {
	Position message.Position
	Bytes    []byte
}

// Export sends a committed part of the log as it lies in the files. Where retention overtakes it, it goes on with what is left; begin is where it did so
// last, or from. Any goroutine.
func (l *Log) Export(to *gob.Encoder, from, end message.Position) (begin message.Position, err error) {
	begin = from
	for buf, pos := make([]byte, pieceBytes), from; pos < end; {
		b := buf[:min(pieceBytes, end-pos, l.segmentAfter(pos+1)-pos)]
		err := l.readSegment(b, pos)
		if start := l.Start(); start > pos {
			begin, pos = start, start
			continue
		}
		if err == nil {
			err = to.Encode(piece{pos, b})
		}
		if err != nil {
			return 0, err
		}
		pos += message.Position(len(b))
	}
	return begin, to.Encode(piece{})
}

// readSegment does not use the ring, in which the bodies of pads are old bytes.
func (l *Log) readSegment(b []byte, pos message.Position) error {
	f, err := l.opts.FS.Open(l.pathOf(pos))
	if err != nil {
		return err
	}
	n, err := f.ReadAt(b, int64(pos)%l.opts.SegmentBytes)
	if clear(b[n:]); errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// Importer makes the files of a log from exports of another one. It syncs them, but not their folder.
type Importer struct {
	FS           vfs.FS
	Dir          string
	SegmentBytes int64

	end  message.Position
	file vfs.File // of the newest segment
}

// Import reads one export.
func (m *Importer) Import(from *gob.Decoder) error {
	for {
		var p piece
		if err := from.Decode(&p); err != nil || len(p.Bytes) == 0 {
			return err
		}
		at := int64(p.Position) % m.SegmentBytes
		if p.Position < m.end || at != 0 && p.Position != m.end || at+int64(len(p.Bytes)) > m.SegmentBytes {
			return fmt.Errorf("%w: %d bytes at %d cannot follow %d", ErrPosition, len(p.Bytes), p.Position, m.end)
		}
		if at == 0 {
			if err := m.beginSegment(p.Position); err != nil {
				return err
			}
		}
		if _, err := m.file.WriteAt(p.Bytes, at); err != nil {
			return err
		}
		m.end = p.Position + message.Position(len(p.Bytes))
	}
}

func (m *Importer) beginSegment(start message.Position) error {
	err := m.Close()
	if err == nil && start != m.end { // retention has taken what came before
		err = m.FS.RemoveAll(m.Dir)
	}
	if err = errors.Join(err, makeDir(m.FS, m.Dir)); err != nil {
		return err
	}
	f, err := m.FS.Create(m.FS.PathJoin(m.Dir, segmentName(start)), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	m.file = f
	_ = f.Preallocate(0, m.SegmentBytes) // not every file system can
	_, err = f.WriteAt([]byte{0}, m.SegmentBytes-1)
	return err
}

// Close syncs and closes the newest segment. It may be called twice.
func (m *Importer) Close() error {
	f := m.file
	if m.file = nil; f == nil {
		return nil
	}
	return errors.Join(f.Sync(), f.Close())
}
