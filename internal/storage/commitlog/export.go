package commitlog

import (
	"encoding/gob"
	"errors"

	"github.com/metaqio/metaq/message"
)

const pieceBytes = 1 << 20

// piece is a part of a segment on its way to another replica. An empty one ends an export.
type piece struct {
	Position message.Position
	Bytes    []byte
	// Compressed is true if the sender stores the segment compressed. The receiver does the same, because the plain segments may not fit on
	// its disk.
	Compressed bool
}

// Export sends a committed part of the log as it lies in the files. Where retention overtakes it, it goes on with what is left; begin is
// where it did so last, or from. Any goroutine may call it.
func (l *Log) Export(to *gob.Encoder, from, end message.Position) (begin message.Position, err error) {
	begin = from
	for buf, pos := make([]byte, pieceBytes), from; pos < end; {
		b := buf[:min(pieceBytes, end-pos, l.segmentAfter(pos+1)-pos)]
		_ = AwaitRepairs(func() error { // the receiver refuses what stays damaged
			_, err := l.Read(b[:0], pos, len(b))
			return err
		})
		compressed, err := l.readSegment(b, pos)
		if start := l.Start(); start > pos {
			begin, pos = start, start
			continue
		}
		if err == nil {
			err = to.Encode(piece{pos, b, compressed})
		}
		if err != nil {
			return 0, err
		}
		pos += message.Position(len(b))
	}
	return begin, to.Encode(piece{})
}

// readSegment does not use the ring, in which the bodies of pads are old bytes.
func (l *Log) readSegment(b []byte, pos message.Position) (compressed bool, err error) {
	off := int64(pos) % l.opts.SegmentBytes
	s := newSegment(l.opts.FS, l.opts.Dir, pos-message.Position(off), l.opts.SegmentBytes)
	s.blocks = &l.opts.Cache.blocks
	err = s.readAt(b, off)
	compressed = err == nil && s.openedCompressed() != nil
	return compressed, errors.Join(err, s.release())
}
