package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/message"
)

// Gap is a part of the log without valid frames that is followed by valid entries. A gap is closed with one [KindEmpty] frame for each
// missing entry. These frames fill the gap exactly, so all later positions stay valid. The damaged bytes remain as their payload, except
// for the 56 bytes of each header. Intact messages in a gap stay readable: see [Frame.Saved].
type Gap struct {
	File     string           // the segment file that contains From
	From, To message.Position // where a frame should begin, and where the next one does
	Why      string           // what is wrong at From
	Mended   bool             // only a bit or a byte was wrong, and is known: nothing is missing
	Before   Header           // the entry before the gap; zero when the log begins with it
	After    Header           // the entry at To; of one that was mended, itself
	Payload  []byte           // of the entry that was mended
	Saved    []Span           // the whole messages of the entries that are missing, in order

	patches []patch
}

// patch is what is to be written at a position.
type patch struct {
	pos   message.Position
	bytes []byte
}

// errNoBridge means that a gap cannot be closed: what lies behind it does not belong to the log.
var errNoBridge = errors.New("the frames behind it do not go on from those before it")

// Missing returns the number of entries lost in the gap. Their indexes begin at Before.Index+1.
func (g *Gap) Missing() uint64 {
	if g.Mended {
		return 0
	}
	return g.After.Index - g.Before.Index - 1
}

func (g *Gap) String() string {
	if g.Mended {
		return fmt.Sprintf("%s: entry %d at position %d has one wrong byte, and it is known which: %s", g.File, g.Before.Index+1, g.From, g.Why)
	}
	if g.Missing() == 0 {
		return fmt.Sprintf("%s: nothing is missing at position %d, where a segment ends: %s", g.File, g.From, g.Why)
	}
	return fmt.Sprintf("%s: %d entries are missing, from entry %d on, positions %d to %d: %s", g.File, g.Missing(), g.Before.Index+1, g.From, g.To, g.Why)
}

// gapPart is the part of a gap that lies in one segment.
type gapPart struct {
	pos   message.Position
	size  int64
	least uint64             // entries that must begin in it
	slots []message.Position // where they may; nil: anywhere
}

// most returns how many entries fit in the part.
func (r gapPart) most() uint64 {
	if r.slots != nil {
		return uint64(len(r.slots))
	}
	return uint64(r.size / HeaderSize)
}

// parts splits the gap at segment boundaries. A segment must begin with an entry, and the frames in it are contiguous.
func (g *Gap) parts(segment int64) (rooms []gapPart) {
	for pos := g.From; pos < g.To; {
		end := min(g.To, (pos/message.Position(segment)+1)*message.Position(segment))
		r := gapPart{pos: pos, size: int64(end - pos), slots: g.slots(pos, end)}
		if int64(pos)%segment == 0 || int64(end)%segment != 0 || r.slots != nil {
			r.least = 1
		}
		rooms = append(rooms, r)
		pos = end
	}
	return rooms
}

// bridge returns the headers of frames that fill the gap: an entry for each that is missing, all about as large as those were on average, and pads.
func (g *Gap) bridge(segment int64) (frames []Header, err error) {
	left := g.Missing()
	rooms := g.parts(segment)
	least, most, size := uint64(0), uint64(0), int64(0) // totals of the remaining parts
	for _, r := range rooms {
		least, most, size = least+r.least, most+r.most(), size+r.size
	}
	if g.Missing() > most || left < least {
		return nil, errNoBridge
	}
	next := g.Before.Index + 1
	for _, r := range rooms {
		least, most = least-r.least, most-r.most()
		n := uint64(float64(left) * float64(r.size) / float64(size))
		n = min(max(n, r.least, left-min(left, most)), r.most(), left-least)
		frames = append(frames, g.fill(r, n, next)...)
		left, next, size = left-n, next+n, size-r.size
	}
	return frames, nil
}

// fill returns the headers of n frames, or of a pad, that exactly fill a part of the gap.
func (g *Gap) fill(r gapPart, n, index uint64) (frames []Header) {
	if n == 0 {
		if r.size < HeaderSize {
			return nil
		}
		return []Header{{Kind: KindPad, Position: r.pos, Size: int(r.size)}}
	}
	for i := range n {
		h := Header{
			Kind: KindEmpty, Term: g.Before.Term, Index: index + i, Position: r.pos, Time: g.After.Time, Size: int(r.size / int64(n-i)),
			Group: noPromise, Flags: g.After.Flags&FlagAsync | FlagLost,
		}
		if r.slots != nil && i+1 < n {
			h.Size = int(r.slots[(i+1)*r.most()/n] - r.pos)
		}
		h.Count = uint32(len(g.savedIn(h.Position, h.end())))
		frames = append(frames, h)
		r.pos, r.size = h.end(), r.size-int64(h.Size)
	}
	return frames
}

// close finds out what is to be written to close the gap, and returns the frames that will lie in it. read fills a buffer with what lies at a position.
func (g *Gap) close(segment int64, read func(b []byte, pos message.Position) error) (frames []Frame, err error) {
	headers, err := g.bridge(segment)
	if err != nil {
		return nil, err
	}
	g.patches = nil
	for _, h := range headers {
		b := make([]byte, HeaderSize)
		if h.Kind == KindPad {
			h.put(b)
			g.patches = append(g.patches, patch{h.Position, b})
			continue
		}
		b = make([]byte, h.Size)
		if err := read(b[HeaderSize:], h.Position+HeaderSize); err != nil {
			return nil, err
		}
		if h.Count > 0 {
			g.markUnsalvaged(b[HeaderSize:], h.Position+HeaderSize)
		}
		h.put(b)
		g.patches = append(g.patches, patch{h.Position, b[:HeaderSize:HeaderSize]})
		frames = append(frames, Frame{Header: h, Payload: b[HeaderSize:]})
	}
	return frames, nil
}

// FindGaps reads the whole log in a directory and returns its gaps, in order. What lies behind the last valid entry is no gap: recovery removes it.
// Nothing is changed. fs is vfs.Default when nil.
func FindGaps(dir string, fs vfs.FS) (gaps []Gap, err error) {
	v := verifier{fs: fs}
	if err := v.list(dir); err != nil {
		return nil, fmt.Errorf("look for gaps in log %s: %w", dir, err)
	}
	defer func() {
		for _, s := range v.segs {
			err = errors.Join(err, s.release())
		}
	}()
	f := finder{segs: v.segs, size: v.SegmentBytes}
	var last Header // of an entry
	for pos := v.Start; len(v.segs) > 0 && pos < v.segs[len(v.segs)-1].end(); {
		h, why, err := f.frame(pos)
		if err != nil {
			return gaps, err
		}
		if why == "" && h.Kind != KindPad {
			why = entryID{last.Term, last.Index}.follows(&h)
		}
		if why == "" {
			pos = h.end()
			if h.Kind != KindPad {
				last = h
			}
			continue
		}
		g, err := f.gap(pos, &last, why)
		if g == nil || err != nil {
			return gaps, err
		}
		gaps = append(gaps, *g)
		pos, last = g.To, g.last()
	}
	return gaps, nil
}

// gap returns the gap that begins at a position; nil when the log ends there.
func (f *finder) gap(from message.Position, before *Header, why string) (*Gap, error) {
	after, found, err := f.next(from, before)
	if err != nil {
		return nil, err
	}
	g, _, err := f.mend(from, before, &after, why)
	if g == nil && err == nil && found {
		g, _, err = f.bridge(from, before, &after, why)
	}
	if errors.Is(err, errNoBridge) {
		err = &CorruptError{File: f.path(from), Position: from, Why: fmt.Sprintf("%s; %v", why, err)}
	}
	return g, err
}

// last is what the last entry in the gap says once it is closed.
func (g *Gap) last() Header {
	if g.Mended {
		return g.After
	}
	return Header{Term: g.Before.Term, Index: g.After.Index - 1, Flags: g.After.Flags & FlagAsync}
}

// CloseGaps closes gaps that [FindGaps] found, for good. It locks the log, so that no server uses it. Interrupted, it can be done again.
func CloseGaps(dir string, fs vfs.FS, gaps []Gap) (err error) {
	v := verifier{fs: fs}
	if err := v.list(dir); err != nil {
		return fmt.Errorf("close gaps in log %s: %w", dir, err)
	}
	lock, err := v.fs.Lock(v.fs.PathJoin(dir, lockName))
	if err != nil {
		return fmt.Errorf("lock the log's directory %s (another process may use it): %w", dir, err)
	}
	defer func() {
		for _, s := range v.segs {
			err = errors.Join(err, s.release())
		}
		err = errors.Join(err, lock.Close())
	}()
	for _, g := range gaps {
		if err := v.writePatches(dir, g.patches); err != nil {
			return fmt.Errorf("close gap at position %d: %w", g.From, err)
		}
	}
	return syncDir(v.fs, dir)
}

// writePatches writes patches and syncs them. A missing segment is made.
func (v *verifier) writePatches(dir string, patches []patch) error {
	for size := v.SegmentBytes; len(patches) > 0; {
		s := newSegment(v.fs, dir, patches[0].pos/message.Position(size)*message.Position(size), size)
		if i := slices.IndexFunc(v.segs, func(listed *segment) bool { return listed.start == s.start }); i >= 0 {
			if err := v.segs[i].expand(); err != nil {
				return err
			}
		}
		err := s.openForWriting()
		for ; err == nil && len(patches) > 0 && patches[0].pos < s.end(); patches = patches[1:] {
			if _, e := s.file.Load().WriteAt(patches[0].bytes, int64(patches[0].pos-s.start)); e != nil {
				err = &FailedError{Path: s.path, Op: "write", Err: e}
			}
		}
		if err == nil {
			if e := disk.Retry(s.file.Load().SyncData); e != nil {
				err = &FailedError{Path: s.path, Op: "sync", Err: e}
			}
		}
		if err = errors.Join(err, s.release()); err != nil {
			return err
		}
	}
	return nil
}
