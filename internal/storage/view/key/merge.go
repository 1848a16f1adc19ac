package key

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/metaqio/metaq/message"
)

// item is a key in memory.
type item struct {
	hash Hash
	pos  message.Position
}

// fileBits is how many bits of a hash a run keeps, the upper ones.
const fileBits = 48

func (h Hash) short() uint64 { return uint64(h) >> (64 - fileBits) }

// sorter puts items in the order of a run. Its memory is used again.
type sorter struct {
	items []item
	ends  []uint32 // of the buckets
}

// maxBucketBits bounds the table of buckets: 64 Ki of them fit into the nearer caches.
const maxBucketBits = 16

// sort returns the items in the order of their short hashes, until it is called again; those with the same one stay in the order
// of the log. They are not changed where they are: others may be reading them. Hashes are even, so one pass by their upper bits leaves
// buckets of a few.
func (s *sorter) sort(from blocks) []item {
	count := from.count()
	s.items = slices.Grow(s.items[:0], count)[:count]
	width := min(max(bits.Len(uint(count))-3, 1), maxBucketBits)
	s.ends = slices.Grow(s.ends[:0], 1<<width)[:1<<width]
	clear(s.ends)
	shift := 64 - width
	for _, items := range from {
		for i := range items {
			s.ends[items[i].hash>>shift]++
		}
	}
	sum := uint32(0)
	for i, n := range s.ends {
		s.ends[i], sum = sum, sum+n // where the bucket begins, until the items are there
	}
	for _, items := range from {
		for i := range items {
			at := &s.ends[items[i].hash>>shift]
			s.items[*at] = items[i]
			*at++
		}
	}
	begin := uint32(0)
	for _, end := range s.ends {
		sortBucket(s.items[begin:end])
		begin = end
	}
	return s.items
}

// sortBucket sorts by short hash; equal ones keep their order.
func sortBucket(b []item) {
	if len(b) > 32 { // the same keys again and again, or hashes that somebody has chosen
		slices.SortStableFunc(b, func(x, y item) int { return cmp.Compare(x.hash.short(), y.hash.short()) })
		return
	}
	for i := 1; i < len(b); i++ {
		x, j := b[i], i
		for ; j > 0 && b[j-1].hash.short() > x.hash.short(); j-- {
			b[j] = b[j-1]
		}
		b[j] = x
	}
}

// source gives entries in the order of their short hashes and positions.
type source interface {
	// read fills dst with the next entries and says how many; 0 at the end.
	read(dst []item) (n int, err error)
}

// sourceStep is how many entries are read from a source at once.
const sourceStep = 1024

// memorySource gives sorted items.
type memorySource struct{ rest []item }

func (s *memorySource) read(dst []item) (int, error) {
	n := copy(dst, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// runSource gives the entries of a run.
type runSource struct {
	of   *run
	n    uint64 // read so far
	last Hash
	buf  [sourceStep * entrySize]byte
}

// damagedError says that a run is not what was written.
type damagedError struct {
	run *run
	why error
}

func (e *damagedError) Error() string { return fmt.Sprintf("%s: %v", e.run.name(), e.why) }

func (e *damagedError) Unwrap() error { return e.why }

func (s *runSource) read(dst []item) (int, error) {
	n := int(min(s.of.Count-s.n, uint64(len(dst)), sourceStep))
	b := s.buf[:n*entrySize]
	if n == 0 {
		return 0, nil
	}
	if _, err := s.of.file.ReadAt(b, headerSize+int64(s.n)*entrySize); err != nil {
		return 0, &damagedError{s.of, fmt.Errorf("entries from %d on, of %d: %w", s.n, s.of.Count, err)}
	}
	for i := range n {
		hash, pos := s.of.parse(b[i*entrySize:])
		dst[i] = item{Hash(hash << (64 - fileBits)), pos}
		if dst[i].hash < s.last || pos >= s.of.To {
			return 0, &damagedError{s.of, fmt.Errorf("entry %d of %d is out of order, or for another part of the log", s.n+uint64(i), s.of.Count)}
		}
		s.last = dst[i].hash
	}
	s.n += uint64(n)
	return n, nil
}

// merged gives the entries of several runs that follow each other in the log.
type merged struct {
	inputs []input
	// heads are the hashes of the inputs' next entries, ended without one; winners is a tournament between them: 1 has the smallest of all, n that
	// of 2n and 2n+1, and the second half are the inputs themselves. Of equal ones the left wins, which is first in the log.
	heads   []Hash
	winners []int
}

// input is a source with what was read from it and not given yet.
type input struct {
	from source
	buf  []item
	rest []item
}

// ended is greater than all short hashes, shifted up.
const ended = Hash(math.MaxUint64)

func newMerged(sources []source) (*merged, error) {
	leaves := 1 << bits.Len(uint(max(len(sources), 1)-1))
	m := &merged{heads: slices.Repeat([]Hash{ended}, leaves), winners: make([]int, 2*leaves)}
	for i, from := range sources {
		m.inputs = append(m.inputs, input{from: from, buf: make([]item, sourceStep)})
		if err := m.fill(i); err != nil {
			return nil, err
		}
	}
	for i := range leaves {
		m.winners[leaves+i] = i
	}
	for n := leaves - 1; n > 0; n-- {
		m.play(n)
	}
	return m, nil
}

// play finds the winner of a node of the tournament.
func (m *merged) play(n int) {
	l, r := m.winners[2*n], m.winners[2*n+1]
	if m.heads[r] < m.heads[l] {
		l = r
	}
	m.winners[n] = l
}

// fill reads on in an input.
func (m *merged) fill(i int) error {
	in := &m.inputs[i]
	n, err := in.from.read(in.buf)
	in.rest = in.buf[:n]
	if n > 0 {
		m.heads[i] = in.rest[0].hash
	} else {
		m.heads[i] = ended
	}
	return err
}

func (m *merged) read(dst []item) (int, error) {
	for n := range dst {
		best := m.winners[1]
		if m.heads[best] == ended {
			return n, nil
		}
		in := &m.inputs[best]
		dst[n], in.rest = in.rest[0], in.rest[1:]
		if len(in.rest) > 0 {
			m.heads[best] = in.rest[0].hash
		} else if err := m.fill(best); err != nil {
			return 0, err
		}
		for at := (len(m.heads) + best) / 2; at > 0; at /= 2 {
			m.play(at)
		}
	}
	return len(dst), nil
}

// putEntry writes an entry of a run that begins at a position.
func putEntry(b []byte, hash uint64, pos, from message.Position) {
	binary.BigEndian.PutUint64(b, hash<<16) // the two bytes behind are written over
	binary.BigEndian.PutUint32(b[6:], uint32(pos-from))
}
