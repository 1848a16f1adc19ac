package commitlog

import (
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/message"
)

// A read that finds damage makes it pending, and [Log.Repair] then either repairs it or, if no replica has the bytes, declares it lost.

var (
	// ErrDamaged means that the requested bytes differ from what was written, and that no replica has them. A retry does not help.
	ErrDamaged = errors.New("the disk has damaged what was written")
	// ErrRepairing means that the requested bytes are damaged, and wait for [Log.Repair]. See [AwaitRepairs].
	ErrRepairing = errors.New("the disk has damaged a part of the log, which waits for its repair")
)

const (
	// repairWait is how long after damage was found readers wait for its repair. Later ones fail at once, so that they hold no workers.
	repairWait = 2 * time.Second
	// maxPending bounds the findings of readers. Damage beyond it is found again.
	maxPending = 1024
)

// Span is the part [From, To) of the log.
type Span struct{ From, To message.Position }

// Overlaps reports whether two spans have a position in common.
func (s Span) Overlaps(other Span) bool { return s.From < other.To && other.From < s.To }

func (s Span) contains(other Span) bool { return s.From <= other.From && other.To <= s.To }

func (s Span) size() int { return int(s.To - s.From) }

// chunks yields the parts of a span that lie in one chunk each.
func (s Span) chunks() iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for from := s.From; from < s.To && yield(Span{from, min(chunkEnd(from+1), s.To)}); {
			from = chunkEnd(from + 1)
		}
	}
}

// damageList is the known damage of a log.
type damageList struct {
	found     chan struct{} // signals a new finding of a reader
	repairing chan struct{} // holds a token during a repair; one may wait for the network

	mu      sync.Mutex // guards the following three
	pending []*finding
	losses  []*loss
	marks   []Span // in order, apart; see MarkDamaged

	lost atomic.Pointer[[]Span] // the marks and the bad spans of the losses; in order, apart
}

// finding is damage that waits for a repair. It is also the error of its readers. It is immutable.
type finding struct {
	Span
	file  string
	since time.Time
	done  chan struct{} // closed when it has left the list
}

func (f *finding) Error() string {
	return fmt.Sprintf("%v: position %d of %s", ErrRepairing, f.From, f.file)
}
func (f *finding) Unwrap() error { return ErrRepairing }

// AwaitRepairs calls read, and calls it again if it has failed with [ErrRepairing] and that damage is repaired or lost within two seconds.
func AwaitRepairs(read func() error) (err error) {
	const attempts = 8 // one read may meet several damaged frames
	for range attempts {
		err = read()
		f, pending := errors.AsType[*finding](err)
		if !pending {
			break
		}
		select {
		case <-f.done:
		case <-time.After(min(repairWait, time.Until(f.since.Add(repairWait)))):
			return err
		}
	}
	return err
}

// DamageFound is signalled when there is new work for [Log.Repair].
func (l *Log) DamageFound() <-chan struct{} { return l.damage.found }

// Suspect has [Log.Repair] examine the frame around a position. It returns an error that wraps [ErrRepairing], or [ErrDamaged] if the
// frame is known to be lost. It does not block. Any goroutine may call it.
func (l *Log) Suspect(pos message.Position) error {
	if l.lossAt(pos) != nil {
		return l.damagedError(pos, 1)
	}
	return l.suspect(pos)
}

func (l *Log) suspect(pos message.Position) error {
	return l.addPending(Span{pos, pos + 1}, time.Now())
}

// addPending lists a span as pending, unless a finding contains it.
func (l *Log) addPending(s Span, since time.Time) *finding {
	d := &l.damage
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.pending, func(f *finding) bool { return f.contains(s) }); i >= 0 {
		return d.pending[i]
	}
	f := l.newFinding(s, since)
	if len(d.pending) < maxPending {
		d.pending = append(d.pending, f)
	}
	d.signal()
	return f
}

func (l *Log) newFinding(s Span, since time.Time) *finding {
	return &finding{Span: s, file: l.pathOf(s.From), since: since, done: make(chan struct{})}
}

func (d *damageList) signal() {
	select {
	case d.found <- struct{}{}:
	default: // Repair has not seen the last one yet
	}
}

// pendingAt returns the finding that contains a position, as an error.
func (l *Log) pendingAt(pos message.Position) error {
	d := &l.damage
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(d.pending, func(f *finding) bool { return f.contains(Span{pos, pos + 1}) }); i >= 0 {
		return d.pending[i]
	}
	return nil
}

// findings returns a copy of the pending list.
func (d *damageList) findings() []*finding {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.pending)
}

// replacePending replaces the findings in an examined span with others, and wakes their readers.
func (d *damageList) replacePending(examined Span, with []*finding) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = append(slices.DeleteFunc(d.pending, func(f *finding) bool {
		if examined.contains(f.Span) {
			close(f.done)
		}
		return examined.contains(f.Span)
	}), with...)
}

// loss is a run of damaged frames that no replica has. Its intact records can still be read. It is immutable.
type loss struct {
	Span
	bad  []Span
	sums []uint32 // of its chunks when it was examined, so that further damage is noticed; nil if all of it is bad
}

// unchanged reports whether b is what one of the loss's chunks had.
func (s *loss) unchanged(chunk Span, b []byte) bool {
	return s.sums[(chunk.From-chunkStart(s.From))/chunkBytes] == crc32.Checksum(b, castagnoli)
}

// read appends up to n bytes from a position on, to the end of the loss at most. Further damage is errBadFrame.
func (s *loss) read(dst []byte, pos message.Position, n int, read readFunc) ([]byte, error) {
	if s.sums == nil || slices.ContainsFunc(s.bad, Span{pos, pos + 1}.Overlaps) {
		return dst, fmt.Errorf("%w: position %d", ErrDamaged, pos)
	}
	end := min(pos+message.Position(n), s.To)
	around := Span{max(s.From, chunkStart(pos)), min(s.To, chunkEnd(end))}
	b, err := read(nil, around.From, around.size())
	if err != nil {
		return dst, err
	}
	for chunk := range around.chunks() {
		if !s.unchanged(chunk, b[chunk.From-around.From:][:chunk.size()]) {
			return dst, errBadFrame
		}
	}
	return append(dst, b[pos-around.From:end-around.From]...), nil
}

// lossesIn returns the losses that overlap a span.
func (l *Log) lossesIn(s Span) (found []*loss) {
	d := &l.damage
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, one := range d.losses {
		if one.Overlaps(s) {
			found = append(found, one)
		}
	}
	return found
}

// lossAt returns the loss that contains a position, or nil.
func (l *Log) lossAt(pos message.Position) *loss {
	if found := l.lossesIn(Span{pos, pos + 1}); found != nil {
		return found[0]
	}
	return nil
}

// update calls change, which changes the marks or the losses, and publishes the result.
func (d *damageList) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	spans := slices.Clone(d.marks)
	for _, one := range d.losses {
		for _, s := range one.bad {
			spans = join(spans, s)
		}
	}
	if len(spans) == 0 {
		spans = nil
	}
	d.lost.Store(&spans)
}

// MarkDamaged has every read fail with [ErrDamaged] that touches a part of the log, until [Log.Check] finds it whole again. Any goroutine
// may call it.
func (l *Log) MarkDamaged(s Span) {
	l.damage.update(func() { l.damage.marks = join(l.damage.marks, s) })
}

// join adds s to a sorted list of disjoint spans, and keeps the list sorted and disjoint.
func join(spans []Span, s Span) []Span {
	i, _ := slices.BinarySearchFunc(spans, s.From, func(one Span, from message.Position) int { return int(one.To - from) })
	k := i
	for ; k < len(spans) && spans[k].From <= s.To; k++ {
		s = Span{min(s.From, spans[k].From), max(s.To, spans[k].To)}
	}
	return slices.Replace(spans, i, k, s)
}

// Damaged lists the parts that are lost, in order; nil, at the cost of one look, while there are none. Any goroutine may call it.
func (l *Log) Damaged() []Span {
	if spans := l.damage.lost.Load(); spans != nil {
		return *spans
	}
	return nil
}

// DamagedBytes is how much is lost. Any goroutine may call it.
func (l *Log) DamagedBytes() (n int64) {
	for _, s := range l.Damaged() {
		n += int64(s.size())
	}
	return n
}

// IsDamaged reports whether a range touches a part that is lost. Any goroutine may call it.
func (l *Log) IsDamaged(pos message.Position, n int) bool { return Touches(l.Damaged(), pos, n) }

// Touches reports whether a range overlaps one of some spans, which are in order and apart.
func Touches(spans []Span, pos message.Position, n int) bool {
	if spans == nil {
		return false
	}
	i, _ := slices.BinarySearchFunc(spans, pos+1, func(one Span, pos message.Position) int { return int(one.To - pos) })
	return i < len(spans) && spans[i].From < pos+message.Position(n)
}

// checkIntact returns an error if a range overlaps a lost span.
func (l *Log) checkIntact(pos message.Position, n int) error {
	if l.IsDamaged(pos, n) {
		return l.damagedError(pos, n)
	}
	return nil
}

func (l *Log) damagedError(pos message.Position, n int) error {
	return fmt.Errorf("%w: %d bytes at position %d of %s", ErrDamaged, n, pos, l.pathOf(pos))
}
