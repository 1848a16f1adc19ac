package commitlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// finder reads a log at arbitrary positions to find the valid frames around damage. It is not safe for concurrent use.
type finder struct {
	segs []*segment
	size int64 // of a segment
	scan scanner
}

// at returns the segment that contains pos, or nil if its file is missing.
func (f *finder) at(pos message.Position) *segment {
	for _, s := range f.segs {
		if s.start <= pos && pos < s.end() {
			return s
		}
	}
	return nil
}

// remaining returns the number of bytes from pos to the end of its segment.
func (f *finder) remaining(pos message.Position) int64 { return f.size - int64(pos)%f.size }

// read fills b with what lies at a position, and with zeros where a file is missing.
func (f *finder) read(b []byte, pos message.Position) error {
	s := f.at(pos)
	if s == nil {
		clear(b)
		return nil
	}
	return s.readAt(b, int64(pos-s.start))
}

// frame returns the header of the valid frame at a position, or why there is none. The rest of a segment that is too short for a header counts as a pad.
func (f *finder) frame(pos message.Position) (h Header, why string, err error) {
	s := f.at(pos)
	if s == nil {
		return h, "the segment's file is missing", nil
	}
	if rest := int64(s.end() - pos); rest < HeaderSize {
		return Header{Kind: KindPad, Position: pos, Size: int(rest)}, "", nil
	}
	if f.scan.seg != s {
		f.scan.reset(s)
	}
	g, why, unsupported, err := f.scan.frame(int64(pos - s.start))
	if err == nil && unsupported {
		err = &CorruptError{File: s.path, Position: pos, Why: why, Newer: true}
	}
	return g.Header, why, err
}

// before returns the entry that ends where a position is; not found when damage hides it, or retention has removed it.
func (f *finder) before(pos message.Position) (h Header, found bool, err error) {
	s := f.at(pos - 1)
	if pos == 0 || s == nil {
		return h, pos == 0, nil
	}
	for at := s.start; at < pos; {
		g, why, err := f.frame(at)
		if err != nil {
			return h, false, err
		}
		if why != "" {
			var ok bool
			if g, ok, err = f.next(at, &h); err != nil || !ok || g.Position >= pos {
				return h, false, err
			}
		}
		at = g.end()
		if g.Kind != KindPad {
			h = g
		}
	}
	return h, h.Index != 0, nil
}

// next returns the first entry at or behind a position that may come after another one.
func (f *finder) next(from message.Position, before *Header) (h Header, found bool, err error) {
	for _, s := range f.segs {
		if s.end() <= from {
			continue
		}
		f.scan.reset(s)
		for off := max(0, int64(from-s.start)); ; {
			g, ok, err := f.scan.nextFrame(off)
			if err != nil {
				return h, false, err
			}
			if !ok {
				break
			}
			if g.Kind != KindPad && g.Index > before.Index && g.Term >= before.Term {
				return g.Header, true, nil
			}
			off = int64(g.end() - s.start)
		}
	}
	return h, false, nil
}

// torn reports whether a bad range looks like a write torn by a power cut: a disk writes whole blocks, and unwritten blocks are zeros.
func (f *finder) torn(from, to message.Position) (bool, error) {
	b := make([]byte, pageBytes)
	for at := from; at < to; {
		end := min((at/pageBytes+1)*pageBytes, to)
		part := b[:end-at]
		if err := f.read(part, at); err != nil {
			return false, err
		}
		if len(part) >= HeaderSize && bytes.Equal(part, zeroWindow[:len(part)]) {
			return true, nil
		}
		at = end
	}
	return false, nil
}

// maxRepairCandidates is how many changes there may be of which one puts a frame back: a frame that is damaged in another way looks like
// one of them once in 4,096 times, and then what is in it has to make sense as well.
const maxRepairCandidates = 1 << 20

// mend returns the gap that a frame leaves in which a single bit is wrong, or a single byte if it is small, and the frame as it was; nil when it is not
// that. after is the next entry that was found, or zero.
func (f *finder) mend(from message.Position, before, after *Header, why string) (*Gap, []Frame, error) {
	var length [4]byte
	if err := f.read(length[:], from); err != nil {
		return nil, nil, err
	}
	sizes := [2]int64{int64(binary.BigEndian.Uint32(length[:])), int64(after.Position - from)} // the length itself may be wrong
	for _, n := range sizes {
		if n < HeaderSize || n > min(f.remaining(from), maxRepairCandidates/8) {
			continue
		}
		b := make([]byte, n)
		if err := f.read(b, from); err != nil {
			return nil, nil, err
		}
		if _, change, ok := wrongByte(b); !ok || n > maxRepairCandidates/255 && bits.OnesCount8(change) > 1 {
			continue
		}
		at, ok := mend(b, from, func(g Frame) bool {
			return entryID{before.Term, before.Index}.follows(&g.Header) == "" && (after.Index == 0 || g.Index < after.Index && g.Term <= after.Term) && sound(g)
		})
		if !ok {
			continue
		}
		h := readHeader(b)
		g := &Gap{File: f.path(from), From: from, To: h.end(), Why: why, Mended: true, Before: *before, After: h, Payload: b[HeaderSize:]}
		g.patches = []patch{{from + message.Position(at), b[at : at+1]}}
		return g, []Frame{{Header: h, Payload: b[HeaderSize:]}}, nil
	}
	return nil, nil, nil
}

// sound reports whether the records in a frame are intact.
func sound(f Frame) bool {
	if f.Kind != KindMessages {
		return true
	}
	var r message.Record
	for records, i := packed.NewReader(f.Payload), uint32(0); i < f.Count; i++ {
		if records.Parse(&r) != nil || r.CheckBody() != nil {
			return false
		}
	}
	return true
}

// bridge returns the gap between two entries, and the frames that will close it. The error of what does not fit is errNoBridge.
func (f *finder) bridge(from message.Position, before, after *Header, why string) (*Gap, []Frame, error) {
	g := &Gap{File: f.path(from), From: from, To: after.Position, Why: why, Before: *before, After: *after}
	if before.Index == 0 {
		g.begin(f.size)
	}
	var err error
	if g.Saved, err = f.salvage(g); err != nil {
		return nil, nil, err
	}
	frames, err := g.close(f.size, f.read)
	if errors.Is(err, errNoBridge) && g.Saved != nil { // they are not of the entries that are missing
		g.Saved = nil
		frames, err = g.close(f.size, f.read)
	}
	if err != nil {
		return nil, nil, err
	}
	return g, frames, nil
}

// begin is for a gap that the log begins with. How many entries were in it is known at the beginning of everything only; elsewhere nobody asks.
func (g *Gap) begin(segment int64) {
	g.Before.Term = g.After.Term
	if g.From == 0 {
		return
	}
	n := 1 + uint64(g.To-g.From)>>20 // none is very large
	for _, r := range g.parts(segment) {
		n += r.least
	}
	g.Before.Index = g.After.Index - min(n+1, g.After.Index)
}

// path returns the name of the segment file for pos, even if the file is missing.
func (f *finder) path(pos message.Position) string {
	first := f.segs[0]
	return first.fs.PathJoin(first.fs.PathDir(first.path), segmentName(pos-pos%message.Position(f.size)))
}
