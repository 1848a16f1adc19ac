package clock

import (
	"sort"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// How old a message is, although the clock that stamped it may have been wrong, or be wrong now:
//
//   - What was written in this run is as old as the monotonic clock says. The stamp tells when in the run that was, by what the clock was ahead then.
//   - What is from an earlier run is at least as old as this run. It is as old as its stamp says when the clock has been right for an hour (AgeHold).
//
// So nothing is given up because a clock jumps, and what has a wrong stamp is kept for as long as it would be if it had been written when this run began.

// Ages knows how old messages are.
type Ages struct {
	clock *Clock
	tail  func() message.Position

	mu     sync.Mutex // guards the following
	begin  int64      // ms, when the run began, by the clock as it was then
	lived  int64      // ms that the run had lasted, at the last look
	jumped int64      // by how much the clock had jumped in all
	seen   message.Position
	spans  []span // the oldest first; what is written is not changed any more
	marks  timeMarks
}

// span is a part of the log in which the stamps are of one clock.
type span struct {
	from  message.Position
	began int64 // ms of the run
	ahead int64 // stamps are ahead of the time of the run by so much
}

// maxSpans bounds the memory for a clock that jumps again and again.
const maxSpans = 1024

// NewAges begins a run in which the log is written from a position on.
func NewAges(c *Clock, from message.Position, tail func() message.Position) *Ages {
	now, jumped := c.time.at(c.read())
	return &Ages{clock: c, tail: tail, begin: now - jumped, jumped: jumped, seen: from, spans: []span{{from: from, ahead: now}}}
}

// Moment says how old messages are at one time.
type Moment struct {
	lived   int64 // ms that the run has lasted
	settled int64 // see clock.old
	spans   []span
}

// Look says how old messages are now. Those who give something up by age call it often, so that it is known where the clock jumped.
func (a *Ages) Look() Moment {
	a.mu.Lock()
	defer a.mu.Unlock()
	wall, real := a.clock.read()
	now, jumped := a.clock.time.at(wall, real)
	tail, lived := a.tail(), now-jumped-a.begin
	if jumped != a.jumped { // somewhere behind what was seen before
		if len(a.spans) >= maxSpans {
			a.spans = append([]span(nil), a.spans[maxSpans/2:]...)
		}
		ahead := a.begin + jumped
		a.spans = append(a.spans, span{a.seen, a.lived, ahead}, span{tail, lived, ahead})
	}
	a.lived, a.jumped, a.seen = lived, jumped, tail
	a.marks = a.marks.add(tail, real)
	return Moment{lived, a.clock.Old(), a.spans}
}

// firstStamp is a time before which there was no MetaQ: earlier stamps are of clocks that nobody had set.
var firstStamp = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// Of is how old the message at a position is, in ms, that has a stamp. It is older, if anything.
func (m *Moment) Of(at message.Position, stamp int64) int64 {
	k := m.span(at)
	if k < 0 {
		age := m.lived - m.spans[0].began
		if stamp >= firstStamp {
			age = max(age, m.settled-stamp)
		}
		return age
	}
	end := m.lived
	if k+1 < len(m.spans) {
		end = m.spans[k+1].began
	}
	return m.lived - min(max(stamp-m.spans[k].ahead, m.spans[k].began), end)
}

// span is the number of the span with a position; -1 when that is from an earlier run.
func (m *Moment) span(at message.Position) int {
	return sort.Search(len(m.spans), func(i int) bool { return m.spans[i].from > at }) - 1
}

// OfSegments is how old the newest message of each segment is, in ms. One without a time that can be right is as old as the next one: the log is written
// in order.
func (m *Moment) OfSegments(list []commitlog.SegmentInfo) []int64 {
	ages, known := make([]int64, len(list)), make([]bool, len(list))
	latest := firstStamp
	for i := range list {
		s := &list[i]
		last := s.Start + message.Position(s.Size) - 1
		if m.span(last) >= 0 {
			known[i] = s.LastTime != 0
		} else if known[i] = s.LastTime >= latest && s.LastTime <= m.settled; known[i] {
			latest = s.LastTime
		}
		if known[i] {
			ages[i] = m.Of(last, s.LastTime)
		}
	}
	next := int64(0)
	for i := len(list) - 1; i >= 0; i-- {
		if !known[i] {
			ages[i] = next
			if last := list[i].Start + message.Position(list[i].Size) - 1; m.span(last) < 0 {
				ages[i] = max(next, m.Of(last, 0))
			}
		}
		next = ages[i]
	}
	return ages
}
