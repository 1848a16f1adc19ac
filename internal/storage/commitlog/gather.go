package commitlog

import (
	"github.com/metaqio/metaq/internal/base/pagecache"
	"github.com/metaqio/metaq/message"
)

// maxSpan is how far apart ranges may lie for the page cache to be asked about all of them at once.
const maxSpan = 4 << 20

// Gather appends ranges of positions, fastest in ascending order, as far as they are in memory: in the ring, or in the page cache. It is false,
// and dst is as it was, when any of them would need the disk or is damaged. It asks the page cache once for neighbours, not once for each. Any goroutine.
func (l *Log) Gather(dst []byte, ranges []pagecache.Extent) ([]byte, bool) {
	if l.Damaged() != nil {
		for _, r := range ranges {
			if l.IsDamaged(message.Position(r.From), int(r.To-r.From)) {
				return dst, false
			}
		}
	}
	for start, n := len(dst), 0; len(ranges) > 0; ranges = ranges[n:] {
		if dst, n = l.ring.copyRanges(dst, ranges); n > 0 {
			continue
		}
		if dst, n = l.gatherSegment(dst, ranges); n == 0 {
			return dst[:start], false
		}
	}
	return dst, true
}

// gatherSegment appends the first ranges, as far as they ascend in one segment, and returns their number; 0 if one of these is not in memory.
func (l *Log) gatherSegment(dst []byte, ranges []pagecache.Extent) (out []byte, n int) {
	first := ranges[0]
	if l.readable(message.Position(first.From), int(first.To-first.From)) != nil {
		return dst, 0
	}
	s, err := l.pin(message.Position(first.From))
	if err != nil {
		return dst, 0
	}
	defer func() {
		if s.release() != nil {
			n = 0
		}
	}()
	base, limit := int64(s.start), int64(min(s.end(), l.Written()))
	if first.To > limit {
		return dst, 0
	}
	for n, limit = 1, min(limit, first.From+maxSpan); n < len(ranges) && ranges[n].From >= ranges[n-1].To && ranges[n].To <= limit; {
		n++
	}
	if m := s.mapped(); m != nil {
		if out, ok := m.CopyRanges(dst, base, ranges[:n]); ok {
			return out, n
		}
		return dst, 0
	}
	if f, err := s.open(); err != nil || !inMemory(f) {
		return dst, 0
	}
	for _, r := range ranges[:n] {
		if dst, err = s.read(dst, r.From-base, int(r.To-r.From)); err != nil {
			return dst, 0
		}
	}
	return dst, n
}
