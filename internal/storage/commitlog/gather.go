package commitlog

import "github.com/metaqio/metaq/message"

// maxSpan is how far apart ranges may lie for the page cache to be asked about all of them at once.
const maxSpan = 4 << 20

// Gather appends n ranges of the log, fastest in ascending order, as far as they are in memory: in the ring, or in the page cache. It is false,
// and dst is as it was, when any of them would need the disk or is damaged. It asks the page cache once for neighbours, not once for each. Any goroutine.
func (l *Log) Gather(dst []byte, n int, at func(i int) (message.Position, int)) ([]byte, bool) {
	start := len(dst)
	if l.Damaged() != nil {
		for i := range n {
			if l.IsDamaged(at(i)) {
				return dst, false
			}
		}
	}
	for i := 0; i < n; {
		if out, k := l.ring.copyRanges(dst, i, n, at); k > i {
			dst, i = out, k
			continue
		}
		out, k, ok := l.gatherSegment(dst, i, n, at)
		if !ok {
			return dst[:start], false
		}
		dst, i = out, k
	}
	return dst, true
}

// gatherSegment appends ranges from i on that ascend in one segment, and returns the number of the first that does not.
func (l *Log) gatherSegment(dst []byte, i, n int, at func(i int) (message.Position, int)) (out []byte, next int, ok bool) {
	first, size := at(i)
	if l.readable(first, size) != nil {
		return dst, i, false
	}
	s, err := l.pin(first)
	if err != nil {
		return dst, i, false
	}
	defer func() {
		if s.release() != nil {
			ok = false
		}
	}()
	limit := min(s.end(), l.Written())
	if first+message.Position(size) > limit {
		return dst, i, false
	}
	next, limit = i+1, min(limit, first+maxSpan)
	for end := first + message.Position(size); next < n; next++ {
		pos, size := at(next)
		if pos < end || pos+message.Position(size) > limit {
			break
		}
		end = pos + message.Position(size)
	}
	inFile := func(i int) (off int64, size int) {
		pos, size := at(i)
		return int64(pos - s.start), size
	}
	if m := s.mapped(); m != nil {
		dst, ok = m.CopyRanges(dst, i, next, inFile)
		return dst, next, ok
	}
	if f, err := s.open(); err != nil || !inMemory(f) {
		return dst, i, false
	}
	for ; i < next; i++ {
		off, size := inFile(i)
		if dst, err = s.read(dst, off, size); err != nil {
			return dst, i, false
		}
	}
	return dst, next, true
}
