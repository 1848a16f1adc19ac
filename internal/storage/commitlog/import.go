package commitlog

import (
	"encoding/gob"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

// Importer makes the files of a log from exports of another one, and verifies every frame. A segment is verified and synced before the next is begun, so
// after a break only the newest is in question.
type Importer struct {
	FS           vfs.FS
	Dir          string
	SegmentBytes int64
	Compress     bool // the segments of [Importer.Append], but the newest

	end      message.Position // of what was written
	verified message.Position // end of the last good entry, or the start of the newest segment
	scan     scanner          // its segment is the newest
	shrinks  bool             // the newest segment is to be compressed once the next one is there
}

// Resume returns the part of the log that earlier imports have left, and makes the next import continue after it.
func (m *Importer) Resume() (has Span, err error) {
	if err := makeDir(m.FS, m.Dir); err != nil {
		return has, err
	}
	files, _, err := listFiles(m.FS, m.Dir)
	if err != nil || len(files) == 0 {
		return has, err
	}
	first, newest := files[0].start, files[len(files)-1].start
	if files[len(files)-1].compressed || int64(newest-first) != int64(len(files)-1)*m.SegmentBytes { // their removal was interrupted
		return has, m.FS.RemoveAll(m.Dir)
	}
	s, err := m.open(newest)
	if err != nil {
		return has, err
	}
	m.scan.reset(s)
	if _, err := m.verify(s.end()); err != nil {
		return has, err
	}
	m.end = m.verified
	rest, err := m.scan.lastData(int64(m.end - newest))
	if err != nil {
		return has, err
	}
	return Span{From: first, To: m.end}, zero(s.file.Load(), s, int64(m.end-newest), rest) // the next export may end before those bytes
}

// Import reads one export. Damage in it is a [*CorruptError].
func (m *Importer) Import(from *gob.Decoder) error {
	for p := (piece{}); ; p = (piece{Bytes: p.Bytes[:0]}) {
		if err := from.Decode(&p); err != nil || len(p.Bytes) == 0 {
			return err
		}
		if err := m.write(p); err != nil {
			return err
		}
		if why, err := m.verify(m.end); err != nil {
			return err
		} else if why != "" {
			return m.damage(why)
		}
	}
}

// Complete checks, after the last import, that the log ends with a whole entry, and returns the end position.
func (m *Importer) Complete() (message.Position, error) {
	if m.verified != m.end {
		return 0, m.damage(beyondTail)
	}
	return m.end, nil
}

func (m *Importer) damage(why string) error {
	return &CorruptError{File: segmentName(m.scan.seg.start), Position: m.verified, Why: why}
}

func (m *Importer) write(p piece) error {
	at := int64(p.Position) % m.SegmentBytes
	if p.Position < 0 || at != 0 && p.Position != m.end || at+int64(len(p.Bytes)) > m.SegmentBytes {
		return fmt.Errorf("%w: %d bytes at %d cannot follow %d", ErrPosition, len(p.Bytes), p.Position, m.end)
	}
	if at == 0 {
		if err := m.beginSegment(p.Position); err != nil {
			return err
		}
	}
	m.end, m.shrinks = p.Position+message.Position(len(p.Bytes)), p.Compressed
	_, err := m.scan.seg.file.Load().WriteAt(p.Bytes, at)
	return err
}

// verify reads back the frames of the newest segment that end before a limit, and says what is wrong with the first bad one.
func (m *Importer) verify(limit message.Position) (why string, err error) {
	for m.scan.buf = nil; m.verified+HeaderSize <= limit; {
		f, why, _, err := m.scan.frame(int64(m.verified - m.scan.seg.start))
		switch {
		case err == nil && f.Position == m.verified && f.end() > limit && f.end() <= m.scan.seg.end():
			return "", nil // its rest is to come
		case err != nil || why != "" || f.Kind == KindPad:
			return why, err
		}
		m.verified = f.end()
	}
	return "", nil
}

func (m *Importer) beginSegment(start message.Position) error {
	err := m.Close()
	if err == nil && start != m.end { // the sender's log does not connect with what is here
		err = m.FS.RemoveAll(m.Dir)
	}
	if err = errors.Join(err, makeDir(m.FS, m.Dir)); err != nil {
		return err
	}
	if _, err = m.open(start); err != nil || !m.shrinks || start != m.end {
		return err
	}
	s := newSegment(m.FS, m.Dir, start-message.Position(m.SegmentBytes), m.SegmentBytes)
	if _, err = s.writeCompressed(func(int) error { return nil }); err == nil {
		err = s.switchToCompressed()
	} else if errors.Is(err, ErrIncompressible) {
		err = m.FS.Remove(s.sibling(compressingName))
	}
	return errors.Join(err, s.release())
}

// open makes a segment the newest, with its full size and a durable name.
func (m *Importer) open(start message.Position) (*segment, error) {
	s := newSegment(m.FS, m.Dir, start, m.SegmentBytes)
	if err := s.openForWriting(); err != nil {
		return nil, err
	}
	m.scan.seg, m.verified = s, start
	f := s.file.Load()
	info, err := f.Stat()
	if err == nil && info.Size() < s.size {
		_ = f.Preallocate(0, min(InitialBytes, s.size)) // not every file system can
		_, err = f.WriteAt([]byte{0}, s.size-1)
	}
	return s, errors.Join(err, syncDir(m.FS, m.Dir))
}

// Close syncs and closes the newest segment. It may be called twice.
func (m *Importer) Close() error {
	s := m.scan.seg
	m.scan.seg = nil
	if s == nil {
		return nil
	}
	if err := errors.Join(s.file.Load().Sync(), s.release()); err != nil {
		return errors.Join(err, m.FS.Remove(s.path)) // it may read well and never reach the disk
	}
	return nil
}
