package clock

import (
	"sort"
	"time"

	"github.com/metaqio/metaq/message"
)

// Retention may underestimate the age of a message. A dedup window must not, because it would drop a new message that reuses a key. So here
// the timestamps of earlier runs are trusted at once, and messages age even if the wall clock stands still.

// InWindow returns the age in ms, for a dedup window, of the message with a log position and a timestamp in ms.
func (a *Ages) InWindow(at message.Position, stamp int64) int64 {
	m := a.Look()
	age := m.Of(at, stamp)
	if m.span(at) < 0 { // by the clock as it was at the start, or as it is if it was set back since
		age = max(m.lived-m.spans[0].began, min(m.spans[0].ahead+m.lived, a.clock.Now())-stamp)
	}
	_, real := a.clock.read()
	a.mu.Lock()
	defer a.mu.Unlock()
	return max(age, a.samples.since(at, real))
}

// tailSamples records the end of the log at some moments of the monotonic clock, the oldest first.
type tailSamples []tailSample

type tailSample struct {
	tail message.Position
	real int64 // ms
}

// samplePrecision bounds the gap between samples to this fraction (1/16) of their age, so a year takes a few hundred samples.
const samplePrecision = 16

// add records a sample, at most one per second.
func (ms tailSamples) add(tail message.Position, real int64) tailSamples {
	if n := len(ms); n > 0 && (ms[n-1].tail >= tail || real-ms[n-1].real < time.Second.Milliseconds()) {
		return ms
	}
	ms = append(ms, tailSample{tail, real})
	kept := ms[:1]
	for i := 1; i < len(ms); i++ {
		if i+1 == len(ms) || (ms[i+1].real-kept[len(kept)-1].real)*samplePrecision > real-ms[i+1].real {
			kept = append(kept, ms[i])
		}
	}
	return kept
}

// since returns a lower bound of the time since a position was written, in ms.
func (ms tailSamples) since(at message.Position, real int64) int64 {
	i := sort.Search(len(ms), func(i int) bool { return ms[i].tail > at })
	if i == len(ms) {
		return 0
	}
	return real - ms[i].real
}
