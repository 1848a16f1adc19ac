package commitlog

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/metaqio/metaq/message"
)

// Damage is a part of a segment in which frames are not what was written.
type Damage struct {
	Span
	File  string
	Why   string
	Bytes []byte // what lies there now; nil when that is too much to look at
	// Intact and Changed are the parts of which the log has checksums from before the damage, by whether those are still right.
	Intact, Changed []Span

	before, after Header // of the entries around it in its segment; zero where there is none
}

// Frames yields the parts into which the headers that are still legible divide the damaged bytes.
func (d Damage) Frames() iter.Seq[Damage] {
	return func(yield func(Damage) bool) {
		for rest, more := d, true; more; {
			part, at := rest, 0
			if at, more = nextHeader(rest.Bytes, HeaderSize, rest.From, math.MaxInt64); more {
				rest.From, rest.Bytes = rest.From+message.Position(at), rest.Bytes[at:]
				part.To, part.Bytes = rest.From, part.Bytes[:at]
			}
			more = yield(part) && more
		}
	}
}

// maxInspectedBytes is how much of a damaged part is looked at. One that is larger than any frame is a hole.
const maxInspectedBytes = 64 << 20

// tooLong reports whether a header states a length that no frame has. Such a frame is not read.
func (l *Log) tooLong(h *Header) bool { return int64(h.stored()) > max(l.limit, maxInspectedBytes) }

// Checker has the callbacks of [Log.Check] and [Log.Repair].
type Checker struct {
	// Pace is called before Check reads n bytes, and may wait. Its error ends the check.
	Pace func(n int) error
	// Sound reports whether a frame's content is plausible. A matching CRC alone does not prove that the repair of one byte is right.
	Sound func(Frame) bool
	// Replicas returns what is known about the other replicas. Nil means that there are none.
	Replicas func() Replicas
	// Found is called for each damaged part that no replica has, and returns the spans that must no longer be read.
	Found func(Damage) []Span
}

// Check reads the synced log from the disk, once, from front to back, and verifies every frame. It treats damage as [Log.Repair] does.
// Any goroutine may call it, but only one at a time.
func (l *Log) Check(ctx context.Context, how Checker) error {
	var lostEntries, damaged []Span
	limit, losses := l.Synced(), l.lossesIn(Span{0, l.Tail()})
	each := func(h *Header, frame []byte) {
		if h.Flags&FlagLost != 0 {
			for _, s := range (&Frame{Header: *h, Payload: frame[HeaderSize:]}).unsaved() {
				lostEntries = join(lostEntries, s)
				l.MarkDamaged(s)
			}
		}
	}
	for _, s := range l.segments() {
		if s.start >= limit {
			break
		}
		err := l.inspect(s.start, how.Pace, func(c *inspection) error {
			err := c.walk(Span{s.start, limit}, limit, each, func(d Damage) error {
				damaged = append(damaged, d.Span)
				defer l.damage.signal() // Repair goes on with what stays pending
				return l.repair(ctx, l.newFinding(d.Span, time.Now()), how)
			})
			if f := c.scan.seg.openedCompressed(); err == nil && f != nil {
				l.restoreBlocks(s, f.mended)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("check log: %w", err)
		}
	}
	l.damage.update(func() {
		l.damage.marks = lostEntries
		l.damage.losses = slices.DeleteFunc(l.damage.losses, func(s *loss) bool { // it is whole again, or retention took it
			return slices.Contains(losses, s) && !slices.ContainsFunc(damaged, s.Overlaps)
		})
	})
	return nil
}

// inspection reads the file of one segment. What the disk cannot read counts as zeros, and the page cache stays as it is.
type inspection struct {
	log        *Log
	scan       scanner
	unreadable error // the first error of a page
}

// inspect calls f with an inspection of the segment that contains a position, unless retention has deleted that. pace may be nil.
// A file that is missing otherwise is a [*CorruptError].
func (l *Log) inspect(pos message.Position, pace func(n int) error, f func(*inspection) error) error {
	c := &inspection{log: l}
	fs := &RetryingFS{FS: l.opts.FS, Pace: pace, Unreadable: func(path string, off int64, err error) {
		if c.unreadable == nil {
			c.unreadable = err
			l.opts.Log.Error("the disk cannot read a part of the log", "file", path, "offset", off, "error", err)
		}
	}}
	s := newSegment(fs, l.opts.Dir, pos-pos%message.Position(l.opts.SegmentBytes), l.opts.SegmentBytes)
	c.scan.reset(s)
	_, missing := s.open()
	err := missing
	if err == nil {
		err = f(c)
	}
	switch err = errors.Join(err, s.release()); {
	case !errors.Is(missing, iofs.ErrNotExist):
		return err
	case pos < l.Start() || pos >= l.Written():
		return nil
	}
	return &CorruptError{File: s.path, Position: s.start, Why: "the file is missing"}
}

// walk calls good with each intact frame that begins in a span, and bad with each damaged part that does. Nothing behind limit is looked at.
func (c *inspection) walk(in Span, limit message.Position, good func(h *Header, frame []byte), bad func(Damage) error) error {
	s := c.scan.seg
	var before Header
	for pos := in.From; s.end()-pos >= HeaderSize && pos < min(in.To, limit); {
		off := int64(pos - s.start)
		f, why, unsupported, err := c.frame(off)
		if err != nil {
			return err
		}
		if why == "" || unsupported {
			frame, err := c.scan.bytes(off, f.stored())
			if err != nil {
				return err
			}
			good(&f.Header, frame)
			before, pos = f.Header, f.end()
			continue
		}
		next, found, err := c.scan.nextFrame(off)
		if err != nil {
			return err
		}
		d := Damage{Span: Span{pos, min(s.end(), limit)}, File: c.log.pathOf(pos), Why: why, before: before}
		if found && next.Position < limit {
			d.To, d.after = next.Position, next.Header
		}
		if d.To > pos { // else a second read has found the frame intact
			if err := bad(d); err != nil {
				return err
			}
		}
		pos = d.To
	}
	return nil
}

func (c *inspection) frame(off int64) (f Frame, why string, unsupported bool, err error) {
	b, err := c.scan.bytes(off, HeaderSize)
	if err != nil {
		return f, "", false, err
	}
	if h := readHeader(b); c.log.tooLong(&h) {
		return f, fmt.Sprintf("the frame's length %d is more than any has", h.Size), false, nil
	}
	return c.scan.frame(off)
}

// read returns the bytes of a span.
func (c *inspection) read(s Span) ([]byte, error) {
	b := make([]byte, s.size())
	return b, c.scan.seg.readAt(b, int64(s.From-c.scan.seg.start))
}

// survey returns the damaged parts that overlap a span of one segment, and records the sums of the intact frames there. It begins more than
// the largest frame before the span, so that it follows real frames, and not one that a body imitates.
func (l *Log) survey(ctx context.Context, suspect Span) (found []Damage, err error) {
	err = l.inspect(suspect.From, func(int) error { return ctx.Err() }, func(c *inspection) error {
		start, near := c.scan.seg.start, Span{chunkStart(suspect.From), chunkEnd(suspect.To)}
		for back := message.Position(l.limit); ; back *= 2 {
			var sums summer
			from := max(start, suspect.From-back)
			good := func(h *Header, frame []byte) {
				if near.Overlaps(Span{h.Position, h.end()}) {
					l.learn(&sums, h, frame)
				}
			}
			found = nil
			err := c.walk(Span{from, near.To}, l.Written(), good, func(d Damage) error {
				if d.Overlaps(suspect) {
					found = append(found, d)
				}
				return nil
			})
			if err != nil || len(found) == 0 || found[0].From > from || from == start { // else the damage may begin earlier
				return err
			}
		}
	})
	return found, err
}

// readDamage returns the bytes of a span of one segment, with zeros for what the disk cannot read; nil if retention has deleted them.
func (l *Log) readDamage(ctx context.Context, s Span) (b []byte, unreadable, err error) {
	err = l.inspect(s.From, func(int) error { return ctx.Err() }, func(c *inspection) (err error) {
		b, err = c.read(s)
		unreadable = c.unreadable
		return err
	})
	if err == nil && b == nil {
		err = fmt.Errorf("%w: position %d, the start is %d", ErrDropped, s.From, l.Start())
	}
	return b, unreadable, err
}
