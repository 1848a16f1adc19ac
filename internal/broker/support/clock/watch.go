package clock

import "time"

// When the clock is set back, a timeout would last longer by the same amount. The leader therefore writes to the log that leases and
// transaction checks are due that much earlier. (The agenda of timers handles this for delayed messages.)

// SetBack is the backward step, in ms, beyond which the clock counts as set back. Smaller steps are differences between readings.
const SetBack = 500

// Watch detects that the clock was set back. Its owner has to poll it every second.
type Watch struct {
	clock *Clock
	last  int64     // what it told, in ms
	seen  time.Time // when that was
	since time.Time // when it was first seen to be set back; zero when it is not
	sets  int64     // see Clock.Set
}

// Back returns how far the clock was set back, in ms, since the last call of Taken. It is 0 if the clock was not set back, or perhaps only
// for a moment.
func (w *Watch) Back(now int64) int64 {
	if w.last-now <= SetBack {
		w.Taken(now)
		return 0
	}
	if w.since.IsZero() {
		w.since = time.Now()
	}
	if time.Since(w.since) < clockTrustDelay && w.sets == w.clock.sets.Load() {
		return 0
	}
	return w.last + time.Since(w.seen).Milliseconds() - now
}

// StoreStep has a leader store the result of Back. After an error the next call repeats the step, unless the node has lost the lead: the
// stored times are then those of a leader with another clock.
func (w *Watch) StoreStep(now int64, leads func() bool, store func(by int64) error) error {
	by := w.Back(now)
	if by == 0 {
		return nil
	}
	if leads() {
		if err := store(by); err != nil && leads() {
			return err
		}
	}
	w.Taken(now)
	return nil
}

// Taken records that the caller has handled the result of Back.
func (w *Watch) Taken(now int64) {
	w.last, w.seen, w.since, w.sets = now, time.Now(), time.Time{}, w.clock.sets.Load()
}

// Watch makes a watch for one goroutine.
func (c *Clock) Watch() *Watch { return &Watch{clock: c} }
