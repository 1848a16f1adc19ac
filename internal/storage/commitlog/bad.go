package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/message"
)

// ErrDamaged means that the requested bytes differ from what was written. A retry does not help.
var ErrDamaged = errors.New("the disk has damaged what was written")

// Span is the part [From, To) of the log.
type Span struct{ From, To message.Position }

// MarkDamaged has every read fail with [ErrDamaged] that touches a part of the log, until [Log.Check] finds it whole again. Any goroutine
// may call it.
func (l *Log) MarkDamaged(s Span) {
	for {
		old := l.damaged.Load()
		var spans []Span
		if old != nil {
			spans = slices.Clone(*old)
		}
		spans = join(spans, s)
		if l.damaged.CompareAndSwap(old, &spans) {
			return
		}
	}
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

// replaceDamaged replaces the list of damaged spans with parts.
func (l *Log) replaceDamaged(parts []Span) {
	if len(parts) == 0 {
		l.damaged.Store(nil)
		return
	}
	var spans []Span
	for _, s := range parts {
		spans = join(spans, s)
	}
	l.damaged.Store(&spans)
}

// Damaged lists the parts that are marked as damaged, in order; nil, at the cost of one look, while there are none. Any goroutine may call
// it.
func (l *Log) Damaged() []Span {
	if spans := l.damaged.Load(); spans != nil {
		return *spans
	}
	return nil
}

// DamagedBytes is how much is marked as damaged. Any goroutine may call it.
func (l *Log) DamagedBytes() (n int64) {
	for _, s := range l.Damaged() {
		n += int64(s.To - s.From)
	}
	return n
}

// IsDamaged reports whether a range touches a part that is marked as damaged. Any goroutine may call it.
func (l *Log) IsDamaged(pos message.Position, n int) bool {
	spans := l.Damaged()
	if spans == nil {
		return false
	}
	i, _ := slices.BinarySearchFunc(spans, pos+1, func(one Span, pos message.Position) int { return int(one.To - pos) })
	return i < len(spans) && spans[i].From < pos+message.Position(n)
}

// checkIntact returns an error if a range overlaps a damaged span.
func (l *Log) checkIntact(pos message.Position, n int) error {
	if l.IsDamaged(pos, n) {
		return fmt.Errorf("%w: %d bytes at position %d of %s", ErrDamaged, n, pos, l.pathOf(pos))
	}
	return nil
}
