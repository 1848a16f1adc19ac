package clock

import (
	"sort"
	"time"

	"github.com/metaqio/metaq/message"
)

// Retention may take a message for younger than it is. A dedup window may not: it would leave out a new message with a key that is
// used again. So here the stamps of earlier runs are believed at once, and a clock that stands still holds nothing back.

// InWindow is how old the message at a position is that has a stamp, both in ms, for a dedup window.
func (a *Ages) InWindow(at message.Position, stamp int64) int64 {
	m := a.Look()
	age := m.Of(at, stamp)
	if m.span(at) < 0 { // by the clock as it was at the start, or as it is if it was set back since
		age = max(m.lived-m.spans[0].began, min(m.spans[0].ahead+m.lived, a.clock.Now())-stamp)
	}
	_, real := a.clock.read()
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(age, a.marks.since(at, real))
}

// timeMarks say how far the log was written at some moments of the monotonic clock, the oldest first.
type timeMarks []timeMark

type timeMark struct {
	tail message.Position
	real int64 // ms
}

// markPrecision is the part of their age by which marks may be apart: a year takes a few hundred.
const markPrecision = 16

// add notes a moment, one each second at the most.
func (ms timeMarks) add(tail message.Position, real int64) timeMarks {
	if n := len(ms); n > 0 && (ms[n-1].tail >= tail || real-ms[n-1].real < time.Second.Milliseconds()) {
		return ms
	}
	ms = append(ms, timeMark{tail, real})
	kept := ms[:1]
	for i := 1; i < len(ms); i++ {
		if i+1 == len(ms) || (ms[i+1].real-kept[len(kept)-1].real)*markPrecision > real-ms[i+1].real {
			kept = append(kept, ms[i])
		}
	}
	return kept
}

// since is how long ago a position was written at least, in ms.
func (ms timeMarks) since(at message.Position, real int64) int64 {
	i := sort.Search(len(ms), func(i int) bool { return ms[i].tail > at })
	if i == len(ms) {
		return 0
	}
	return real - ms[i].real
}
