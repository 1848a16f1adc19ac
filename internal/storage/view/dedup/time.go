package dedup

import "github.com/metaqio/metaq/message"

// Whether a message is still in its window is the leader's decision, who knows how old it is (Age). The fold only frees memory, and
// has nothing but stamps, in which a pause and a jump of the clock look the same. So a window has a time of its own, which never
// goes back and makes short steps only, and it keeps messages for some steps longer than it must.

const (
	timeSteps  = 8 // a step is this part of the window's time at most
	spareSteps = 4 // so many jumps forward within that time cost no message
)

// Age returns the age of the message with the given position and timestamp, both in ms.
type Age func(at message.Position, stamp int64) int64

// SetAge makes the view use f instead of the timestamps to compute ages. Call it before the view is used.
func (v *View) SetAge(f Age) { v.age = f }

// over reports whether the time of a message in the window is over; stamp and now are in ms.
func (w *Window) over(at message.Position, stamp, now int64) bool {
	age := now - stamp
	if f := w.view.age; f != nil {
		age = f(at, stamp)
	}
	return age >= w.settings.Time.Milliseconds()
}

func (w *Window) step() int64 { return w.settings.Time.Milliseconds() / timeSteps }

// timeAt is the window's time at a stamp that follows its newest message, both in ms.
func (w *Window) timeAt(stamp int64) int64 {
	if len(w.blocks) == 0 {
		return stamp
	}
	last := w.blocks[len(w.blocks)-1].last
	return min(max(stamp-w.behind, last), last+w.step())
}
