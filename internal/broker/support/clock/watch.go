package clock

import "time"

// What waits for some time, and not for a moment, would wait longer when the clock is set back, by as much. Whoever leads therefore says in
// the log that popped messages and transactions are due that much earlier. (What delayed messages wait for is known to the agenda of timers.)

// SetBack is how far a clock goes back, in ms, that was set: less is the difference between two readings.
const SetBack = 500

// Watch sees a clock that is set back, for one who looks at it every second.
type Watch struct {
	clock *Clock
	last  int64     // what it told, in ms
	seen  time.Time // when that was
	since time.Time // when it was first seen to be set back; zero when it is not
	sets  int64     // see clock.set
}

// Back is by how much the clock was set back, in ms, since what was told was taken (taken); 0: it was not, or perhaps for a moment only.
func (w *Watch) Back(now int64) int64 {
	if w.last-now <= SetBack {
		w.Taken(now)
		return 0
	}
	if w.since.IsZero() {
		w.since = time.Now()
	}
	if time.Since(w.since) < clockHold && w.sets == w.clock.sets.Load() {
		return 0
	}
	return w.last + time.Since(w.seen).Milliseconds() - now
}

// Taken says that what back has told is taken into account.
func (w *Watch) Taken(now int64) {
	w.last, w.seen, w.since, w.sets = now, time.Now(), time.Time{}, w.clock.sets.Load()
}

// Watch makes a watch for one goroutine.
func (c *Clock) Watch() *Watch { return &Watch{clock: c} }
