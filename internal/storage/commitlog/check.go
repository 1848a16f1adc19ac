package commitlog

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

// Damage is a part of a segment in which synced frames are not what was written.
type Damage struct {
	Span
	File  string
	Why   string
	Bytes []byte // what lies there now; nil when that is too much to look at
}

// maxInspectedBytes is how much of a damaged part is looked at. One that is larger than any frame is a hole.
const maxInspectedBytes = 64 << 20

// Checker has the callbacks of [Log.Check].
type Checker struct {
	// Pace is called before n bytes are read, and may wait. Its error ends the check.
	Pace func(n int) error
	// Sound reports whether a frame's content is plausible. A matching CRC alone does not prove that a repair is right.
	Sound func(Frame) bool
	// Found is called for each damaged part that cannot be repaired, and returns the spans that must no longer be read.
	Found func(Damage) []Span
}

// inspection is the state of a running Check.
type inspection struct {
	Checker
	log     *Log
	fs      vfs.FS
	scan    scanner
	limit   message.Position
	damaged []Span
}

// Check reads the synced log from the disk, once, from front to back, and verifies every frame. A damaged one is put back as it was, where
// that is known: from memory, or because a single byte is wrong. Reads of others fail with [ErrDamaged] from then on. Any goroutine may
// call it, but only one at a time.
func (l *Log) Check(how Checker) error {
	c := &inspection{Checker: how, log: l, limit: l.Synced(), fs: &RetryingFS{FS: l.opts.FS, Pace: how.Pace, Unreadable: func(path string, off int64, err error) {
		l.opts.Log.Error("the disk cannot read a part of the log", "file", path, "offset", off, "error", err)
	}}}
	for _, s := range l.segments() {
		if s.start >= c.limit {
			break
		}
		own := newSegment(c.fs, l.opts.Dir, s.start, s.size)
		own.compressed.Store(s.compressed.Load())
		err := c.segment(own)
		if errors.Is(err, iofs.ErrNotExist) && l.Start() > s.start { // retention took it
			continue
		}
		if err != nil {
			return fmt.Errorf("check log: %w", err)
		}
	}
	l.replaceDamaged(c.damaged)
	return nil
}

func (c *inspection) segment(s *segment) (err error) {
	defer func() { err = errors.Join(err, s.release()) }()
	c.scan.reset(s)
	for off := int64(0); s.size-off >= HeaderSize && s.start+message.Position(off) < c.limit; {
		f, why, unsupported, err := c.frame(off)
		if err != nil {
			return err
		}
		if why == "" || unsupported {
			if f.Flags&FlagLost != 0 {
				c.markLost(&f)
			}
			off = int64(f.end() - s.start)
			continue
		}
		next, found, err := c.scan.nextFrame(off)
		if err != nil {
			return err
		}
		end := s.size
		if found {
			end = int64(next.Position - s.start)
		}
		end = min(end, int64(c.limit-s.start))
		if err := c.bad(s, off, end, why); err != nil {
			return err
		}
		off = end
	}
	if f := s.openedCompressed(); f != nil && len(f.mended) > 0 {
		if err := c.log.restoreBlocks(s, f.mended); err != nil {
			c.log.opts.Log.Error("a damaged part of the log could not be put back", "file", s.name(), "error", err)
		} else {
			c.log.opts.Log.Warn("the disk had damaged a part of the log; it was put back as it was, and nothing is lost", "file", s.name(), "blocks", len(f.mended))
		}
	}
	return nil
}

// frame reads a frame. One whose length says that it is larger than any is not read.
func (c *inspection) frame(off int64) (f Frame, why string, unsupported bool, err error) {
	b, err := c.scan.bytes(off, HeaderSize)
	if err != nil {
		return f, "", false, err
	}
	if h := readHeader(b); h.Kind != KindPad && int64(h.Size) > max(c.log.limit, maxInspectedBytes) {
		return f, fmt.Sprintf("the frame's length %d is more than any has", h.Size), false, nil
	}
	return c.scan.frame(off)
}

// bad repairs a part of a segment in which no valid frame begins, or marks the part as damaged.
func (c *inspection) bad(s *segment, from, to int64, why string) error {
	d := Damage{Span: Span{s.start + message.Position(from), s.start + message.Position(to)}, File: s.name(), Why: why}
	if to-from <= maxInspectedBytes {
		d.Bytes = make([]byte, to-from)
		if err := s.readAt(d.Bytes, from); err != nil {
			return err
		}
		if wholeFrames(d.Bytes, d.From) { // now it is as it should be
			return nil
		}
		if b, source := c.original(&d); b != nil {
			err := c.log.restore(d.From, b)
			if err == nil {
				c.log.recordRepair(d.Span, source)
				return nil
			}
			c.log.opts.Log.Error("a damaged part of the log could not be put back", "file", d.File, "position", int64(d.From), "error", err)
		}
	}
	if d.To > c.log.Synced() || d.From < c.log.Start() { // it was cut off or dropped meanwhile
		return nil
	}
	for _, span := range c.Found(d) {
		c.markDamaged(span)
	}
	return nil
}

func (c *inspection) markDamaged(s Span) {
	c.damaged = append(c.damaged, s)
	c.log.MarkDamaged(s)
}

// markLost marks the parts of a lost entry as damaged that were not salvaged.
func (c *inspection) markLost(f *Frame) {
	from := f.Position
	for s := range f.Saved() {
		if s.From > from {
			c.markDamaged(Span{from, s.From})
		}
		from = s.To
	}
	if f.end() > from {
		c.markDamaged(Span{from, f.end()})
	}
}

// original returns what was written to a damaged part, or nil when that is not known.
func (c *inspection) original(d *Damage) (_ []byte, source string) {
	if b, ok := c.log.ring.copyOut(nil, d.From, len(d.Bytes)); ok && wholeFrames(b, d.From) {
		return b, FromMemory
	}
	b := slices.Clone(d.Bytes)
	if _, ok := mend(b, d.From, c.Sound); ok {
		return b, FromChecksum
	}
	return nil, ""
}

// wholeFrames reports whether frames fill b, which lies at a position.
func wholeFrames(b []byte, pos message.Position) bool {
	for len(b) >= HeaderSize {
		h, why := checkHeader(b, pos, int64(len(b)))
		if why != "" || checkSum(&h, b) != "" {
			return false
		}
		b, pos = b[h.Size:], h.end()
	}
	return len(b) == 0
}

// restore writes synced bytes once more, where the disk has changed them.
func (l *Log) restore(pos message.Position, b []byte) error {
	l.syncMu.Lock() // nothing is cut or dropped meanwhile
	defer l.syncMu.Unlock()
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	if pos < l.Start() || pos+message.Position(len(b)) > l.Synced() {
		return fmt.Errorf("%w: position %d", ErrDropped, pos)
	}
	s, err := l.pin(pos)
	if err != nil {
		return err
	}
	err = s.change(func(f vfs.File) error {
		if _, err := f.WriteAt(b, int64(pos-s.start)); err != nil {
			return err
		}
		return f.Sync()
	})
	return errors.Join(err, s.release())
}

// restoreBlocks writes blocks of a compressed segment once more, at their offsets in its file.
func (l *Log) restoreBlocks(s *segment, blocks map[int64][]byte) error {
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if now, ok := l.find(s.start); !ok || now.compressed.Load() == 0 {
		return nil // the file is gone
	}
	f, err := l.opts.FS.OpenReadWrite(s.path+compressedSuffix, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	for _, off := range slices.Sorted(maps.Keys(blocks)) {
		if _, err := f.WriteAt(blocks[off], off); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return errors.Join(f.Sync(), f.Close())
}
