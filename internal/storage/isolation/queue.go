package isolation

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/message"
)

// None is behind all offsets.
const None message.QueueOffset = math.MaxInt64

// Range is the offsets from From up to, but not including, End.
type Range struct{ From, End message.QueueOffset }

// Aborted is a range of aborted offsets.
type Aborted struct {
	Range
	Position message.Position // the records lie before it in the log

	earlier int64 // aborted offsets before From
}

// Queue is the state of one queue. Its methods are safe for concurrent use, and a nil Queue reads as one without transactions.
//
// The writer calls Abort before it raises the first open offset. A reader that calls FirstOpen first therefore finds all aborted ranges
// below that offset.
type Queue struct {
	firstOpen atomic.Int64

	mu      sync.RWMutex
	aborted []Aborted // in order; neighbours are merged
}

// New returns the state of a queue without transactions.
func New() *Queue {
	q := new(Queue)
	q.SetFirstOpen(None)
	return q
}

// FirstOpen returns the first offset that belongs to an open transaction, or None.
func (q *Queue) FirstOpen() message.QueueOffset {
	if q == nil {
		return None
	}
	return message.QueueOffset(q.firstOpen.Load())
}

// SetFirstOpen sets the result of FirstOpen.
func (q *Queue) SetFirstOpen(offset message.QueueOffset) { q.firstOpen.Store(int64(offset)) }

// Abort adds ranges, which must be in order. The work grows only with the ranges behind the first of them.
func (q *Queue) Abort(ranges ...Aborted) {
	q.mu.Lock()
	defer q.mu.Unlock()
	at := q.search(ranges[0].From)
	tail := slices.Concat(q.aborted[at:], ranges)
	slices.SortFunc(tail, func(a, b Aborted) int { return cmp.Compare(a.From, b.From) })
	earlier := q.countBefore(tail[0].From)
	q.aborted = q.aborted[:at]
	for _, r := range tail {
		if n := len(q.aborted); n > 0 && q.aborted[n-1].End >= r.From {
			last := &q.aborted[n-1]
			earlier += int64(max(r.End-last.End, 0))
			last.End, last.Position = max(last.End, r.End), max(last.Position, r.Position)
			continue
		}
		r.earlier, earlier = earlier, earlier+int64(r.End-r.From)
		q.aborted = append(q.aborted, r)
	}
}

// search returns the index of the first range that ends behind an offset. REQUIRES: mu.
func (q *Queue) search(offset message.QueueOffset) int {
	return sort.Search(len(q.aborted), func(i int) bool { return q.aborted[i].End > offset })
}

// countBefore counts the aborted offsets before one, plus a constant. REQUIRES: mu.
func (q *Queue) countBefore(offset message.QueueOffset) int64 {
	if len(q.aborted) == 0 {
		return 0
	}
	r := &q.aborted[min(q.search(offset), len(q.aborted)-1)]
	return r.earlier + int64(min(max(offset, r.From), r.End)-r.From)
}

// NextAborted returns the range that has an offset, or else the next one. Without one, both ends of the result are None.
func (q *Queue) NextAborted(offset message.QueueOffset) Range {
	if q == nil {
		return Range{None, None}
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	if i := q.search(offset); i < len(q.aborted) {
		return q.aborted[i].Range
	}
	return Range{None, None}
}

// SkipAborted returns the first offset from the given one on that is not aborted.
func (q *Queue) SkipAborted(offset message.QueueOffset) message.QueueOffset {
	if r := q.NextAborted(offset); r.From <= offset {
		return r.End
	}
	return offset
}

// IsAborted reports whether an offset is aborted.
func (q *Queue) IsAborted(offset message.QueueOffset) bool { return q.SkipAborted(offset) != offset }

// CountAborted counts the aborted offsets from one up to, but not including, another.
func (q *Queue) CountAborted(from, end message.QueueOffset) int64 {
	if q == nil || from >= end {
		return 0
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	return q.countBefore(end) - q.countBefore(from)
}

// Trim forgets the ranges that neither the queue nor the log has any more, and returns the offset before which it has done so, or 0.
// The last of them stays, so that a group that has stopped in front of it is not reported to have lost messages.
func (q *Queue) Trim(queueStart message.QueueOffset, logStart message.Position) message.QueueOffset {
	q.mu.Lock()
	defer q.mu.Unlock()
	gone := 0
	for gone < len(q.aborted) && q.aborted[gone].End <= queueStart && q.aborted[gone].Position < logStart {
		gone++
	}
	if gone < 2 {
		return 0
	}
	q.aborted = slices.Clone(q.aborted[gone-1:])
	return q.aborted[0].From
}
