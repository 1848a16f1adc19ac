package clock

import (
	"sort"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

// The age of a message has to be right although the clock may have been wrong at its write, or may be wrong now:
//
//   - A message of this run of the broker is as old as the monotonic clock says. Its timestamp, minus the clock's offset at that time,
//     says when in the run it was written.
//   - A message of an earlier run is at least as old as this run. Its timestamp counts once the clock has been stable for AgeTrustDelay.
//
// So a jump of the clock deletes nothing, and a message with a wrong timestamp is kept as if it had been written when this run began.

// Ages computes the ages of messages, allowing for jumps of the clock.
type Ages struct {
	clock *Clock
	tail  func() message.Position

	mu      sync.Mutex // guards the following
	begin   int64      // ms, when the run began, by the clock as it was then
	lived   int64      // ms that the run had lasted, at the last look
	jumped  int64      // by how much the clock had jumped in all
	seen    message.Position
	spans   []span // the oldest first; what is written is not changed any more
	samples tailSamples
}

// span is a part of the log whose timestamps have the same clock offset.
type span struct {
	from  message.Position
	began int64 // ms of the run
	ahead int64 // stamps are ahead of the time of the run by so much
}

// maxSpans bounds the memory for a clock that jumps again and again.
const maxSpans = 1024

// NewAges returns the Ages for a run of the broker that writes the log from a position on.
func NewAges(c *Clock, from message.Position, tail func() message.Position) *Ages {
	now, jumped := c.time.at(c.read())
	return &Ages{clock: c, tail: tail, begin: now - jumped, jumped: jumped, seen: from, spans: []span{{from: from, ahead: now}}}
}

// Moment is a snapshot from which the ages of messages at one time are computed.
type Moment struct {
	lived   int64 // ms that the run has lasted
	settled int64 // see Clock.Old
	spans   []span
}

// Look returns a snapshot for computing ages now. Code that expires data by age calls it often, so that a jump of the clock is located in
// the log.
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
	a.samples = a.samples.add(tail, real)
	return Moment{lived, a.clock.Old(), a.spans}
}

// firstStamp is a time before which there was no MetaQ: earlier stamps are of clocks that nobody had set.
var firstStamp = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

// Of returns the age in ms of the message with a log position and a timestamp. If the age is uncertain, the result is too low rather than
// too high.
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

// OfSegments returns the age of each segment's newest message, in ms. A segment without a plausible time is as old as the next one, because
// the log is written in order.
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
