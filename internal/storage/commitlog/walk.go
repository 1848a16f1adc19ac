package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// Walk calls fn with each good entry of the segments in a directory, from the first that begins at a position or behind it, and with the
// file that has it. It needs no lock: a running broker may go on. What is damaged is skipped, for [Verify] to tell. The frame is valid
// until fn returns; an error of fn ends the walk and is returned. fs is vfs.Default when nil.
func Walk(dir string, fs vfs.FS, from message.Position, fn func(file string, f Frame) error) error {
	v := &verifier{fs: fs}
	if err := v.list(dir); err != nil {
		return fmt.Errorf("read log %s: %w", dir, err)
	}
	for _, s := range v.segs {
		if s.end() <= from {
			continue
		}
		if err := errors.Join(v.walk(s, from, fn), s.release()); err != nil {
			return err
		}
	}
	return nil
}

// Newest is the header of the last good entry of the log in a directory; zero if it has none. It changes nothing.
func Newest(dir string, fs vfs.FS) (h Header, err error) {
	v := &verifier{fs: fs}
	if err := v.list(dir); err != nil {
		return h, fmt.Errorf("read log %s: %w", dir, err)
	}
	for _, s := range slices.Backward(v.segs) {
		err = v.walk(s, 0, func(_ string, f Frame) error { h = f.Header; return nil })
		if err = errors.Join(err, s.release()); err != nil || h.Index != 0 {
			break
		}
	}
	return h, err
}

// walk goes through a segment.
func (v *verifier) walk(s *segment, from message.Position, fn func(file string, f Frame) error) error {
	v.scan.reset(s)
	for off := max(0, int64(from-s.start)); s.size-off >= HeaderSize; {
		f, why, _, err := v.scan.frame(off)
		if err == nil && why != "" {
			var found bool
			if f, found, err = v.scan.nextFrame(off); err == nil && !found {
				return nil
			}
		}
		if err != nil {
			return err
		}
		off = int64(f.end() - s.start)
		if f.Kind == KindPad {
			continue
		}
		if err := fn(s.name(), f); err != nil {
			return err
		}
	}
	return nil
}

// remainsBytes is how much [Gap.Remains] advances at once; it is more than any frame that a log takes by default.
const remainsBytes = 32 << 20

// Remains calls fn with what lies in a gap of the log in a directory: b begins at a position, and b[from:to] is new. The bytes around that are enough to
// read whatever begins in it. Where a file is missing there are zeros.
func (g *Gap) Remains(dir string, fs vfs.FS, fn func(b []byte, at message.Position, from, to int)) (err error) {
	v := &verifier{fs: fs}
	if err := v.list(dir); err != nil {
		return fmt.Errorf("read log %s: %w", dir, err)
	}
	defer func() {
		for _, s := range v.segs {
			err = errors.Join(err, s.release())
		}
	}()
	f := finder{segs: v.segs, size: v.SegmentBytes}
	for next := g.From; next < g.To; next += remainsBytes {
		at := max(g.From, next-packed.MaxDistance)
		b := make([]byte, min(g.To, next+2*remainsBytes)-at)
		for read := 0; read < len(b); {
			pos := at + message.Position(read)
			part := min(len(b)-read, int(f.size-int64(pos)%f.size))
			if err := f.read(b[read:read+part], pos); err != nil {
				return err
			}
			read += part
		}
		fn(b, at, int(next-at), min(len(b), int(next-at)+remainsBytes))
	}
	return nil
}
