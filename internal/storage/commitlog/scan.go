package commitlog

import (
	"bytes"

	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// scanBytes is how much a scanner reads at once.
const scanBytes = 512 << 10

// scanner reads a segment from front to back through a window. It is not safe for concurrent use.
type scanner struct {
	seg *segment
	buf []byte // the bytes [at, at+len(buf)) of the segment
	at  int64
	mem []byte // what buf is a part of
	// exchange, if set, is given mem before it is read into again, and returns what to read into instead.
	exchange func(mem []byte) []byte
	// holes says, by the start of a segment, where it has data, as the file system told before anything was read: what
	// is read, and what the kernel reads ahead, counts as data from then on, and the empty rest would be read to its end.
	holes map[message.Position][]pagecache.Extent
	// still says that nobody writes meanwhile, so that there are zeros where there is no data, and need not be read.
	still bool
}

// reset points the scanner at another segment and forgets what it read.
func (s *scanner) reset(seg *segment) {
	s.seg, s.buf, s.at = seg, s.mem[:0], 0
	if seg == nil {
		return
	}
	if _, ok := s.holes[seg.start]; ok {
		return
	}
	if s.holes == nil {
		s.holes = map[message.Position][]pagecache.Extent{}
	}
	f, err := seg.open()
	if err != nil {
		return // the first read says so too
	}
	s.holes[seg.start] = pagecache.DataExtents(f, seg.size)
	if s.still {
		pagecache.SetRandomAccess(f, true)
	}
}

// fill reads what the segment has at off. Were the empty rest read, be it by the kernel ahead of us, it would count as data from then on, and each start
// would read more of it than the one before.
func (s *scanner) fill(b []byte, off int64) error {
	extents, ok := s.holes[s.seg.start]
	if !ok || !s.still {
		return s.seg.readAt(b, off)
	}
	end := off + int64(len(b))
	at := off // up to where b is filled
	for _, e := range extents {
		from, to := max(at, e.From), min(end, e.To)
		if from >= to {
			continue
		}
		clear(b[at-off : from-off])
		if err := s.seg.readAt(b[from-off:to-off], from); err != nil {
			return err
		}
		at = to
		if to == end && e.To > end {
			pagecache.ReadAhead(s.seg.file.Load(), end, min(scanBytes, e.To-end))
		}
	}
	clear(b[at-off:])
	return nil
}

// nextData returns the first offset at or after off that is not in a file hole, or the segment's size if there is none.
func (s *scanner) nextData(off int64) (int64, error) {
	extents, ok := s.holes[s.seg.start]
	if !ok {
		_, err := s.seg.open()
		return off, err
	}
	for _, e := range extents {
		if off < e.To {
			return max(off, e.From), nil
		}
	}
	return s.seg.size, nil
}

// dataEnd returns the offset after which the segment's file has only holes.
func (s *scanner) dataEnd() int64 {
	extents, ok := s.holes[s.seg.start]
	if !ok {
		return s.seg.size
	}
	if len(extents) == 0 {
		return 0
	}
	return extents[len(extents)-1].To
}

// bytes returns n bytes at off, and reads ahead. They are valid until the next call. REQUIRES: off+n is not behind the segment's end.
func (s *scanner) bytes(off int64, n int) ([]byte, error) {
	if off >= s.at && off+int64(n) <= s.at+int64(len(s.buf)) {
		return s.buf[off-s.at:][:n], nil
	}
	var has []byte // of what is wanted
	if off >= s.at && off < s.at+int64(len(s.buf)) {
		has = s.buf[off-s.at:]
	}
	if s.exchange != nil {
		s.mem = s.exchange(s.mem)
	}
	want := int(min(max(int64(n), scanBytes), s.seg.size-off))
	if cap(s.mem) < want {
		s.mem = make([]byte, want)
	}
	s.buf, s.at = s.mem[:want], off
	k := copy(s.buf, has)
	if err := s.fill(s.buf[k:], off+int64(k)); err != nil {
		s.buf = s.buf[:0]
		return nil, err
	}
	return s.buf[:n], nil
}

// frame reads and verifies the frame at off. why describes a defect; unsupported means that the frame is intact but has a newer format.
// REQUIRES: at least HeaderSize bytes remain after off.
func (s *scanner) frame(off int64) (f Frame, why string, unsupported bool, err error) {
	b, err := s.bytes(off, HeaderSize)
	if err != nil {
		return f, "", false, err
	}
	pos, remaining := s.seg.start+message.Position(off), s.seg.size-off
	if f.Header, why = checkHeader(b, pos, remaining); why != "" {
		return f, why, false, nil
	}
	if b, err = s.bytes(off, f.stored()); err != nil {
		return f, "", false, err
	}
	if why = checkSum(&f.Header, b); why != "" {
		return f, why, false, nil
	}
	if why = checkSupported(&f.Header, b); why != "" {
		return f, why, true, nil
	}
	f.Payload = b[HeaderSize:]
	return f, "", false, nil
}

// frameMagic follows the length field of each frame.
var frameMagic = []byte{'M', 'Q'}

// hasMagic reports whether a header has the magic and a known version.
func hasMagic(header []byte) bool {
	return bytes.HasPrefix(header[atMagic:], frameMagic) && (header[atVersion] == version || header[atVersion] == packedVersion)
}

// nextFrame looks for a valid frame that begins at or behind off, wherever that is. found is false at the segment's end.
func (s *scanner) nextFrame(off int64) (f Frame, found bool, err error) {
	for off+HeaderSize <= s.seg.size {
		if off, err = s.skipHole(off); err != nil || off+HeaderSize > s.seg.size {
			return f, false, err
		}
		n := min(scanBytes, s.seg.size-off)
		b, err := s.bytes(off, int(n))
		if err != nil {
			return f, false, err
		}
		i, plausible := nextHeader(b, 0, s.seg.start+message.Position(off), s.seg.end())
		at := int64(i)
		if plausible {
			f, why, _, err := s.frame(off + at)
			if err != nil || why == "" {
				return f, err == nil, err
			}
			at++
		} else if off+n == s.seg.size {
			return f, false, nil
		}
		off += at
	}
	return f, false, nil
}

// nextHeader looks from b[i] on for a header that belongs where it is. b lies at pos, in a segment that ends at end. Without a header, it
// returns where to go on.
func nextHeader(b []byte, i int, pos, end message.Position) (at int, plausible bool) {
	for i+HeaderSize <= len(b) {
		k := bytes.Index(b[i+atMagic:], frameMagic)
		if k < 0 {
			break
		}
		if i += k; i+HeaderSize > len(b) {
			break
		}
		if candidate := pos + message.Position(i); hasMagic(b[i:]) && readHeader(b[i:]).Position == candidate {
			if _, why := checkHeader(b[i:], candidate, int64(end-candidate)); why == "" {
				return i, true
			}
		}
		i++
	}
	return len(b) - HeaderSize + 1, false // the window that follows repeats what may be a header's beginning
}

// skipHole advances off past a hole in the file.
func (s *scanner) skipHole(off int64) (int64, error) {
	next, err := s.nextData(off)
	if err != nil || next <= off {
		return off, err
	}
	return max(off, next-HeaderSize), nil // a frame may begin with the zeros before it
}

// zeroWindow is what most of a segment's end reads as.
var zeroWindow [scanBytes]byte

// lastData returns the end of the last byte at or behind off that is not zero; off when there is none.
func (s *scanner) lastData(off int64) (int64, error) {
	last := off
	for off < s.seg.size {
		next, err := s.nextData(off)
		if err != nil {
			return last, err
		}
		if off = next; off >= s.seg.size {
			break
		}
		n := min(scanBytes, s.seg.size-off)
		b, err := s.bytes(off, int(n))
		if err != nil {
			return last, err
		}
		if !bytes.Equal(b, zeroWindow[:n]) {
			last = off + int64(len(bytes.TrimRight(b, "\x00")))
		}
		off += n
	}
	return last, nil
}
