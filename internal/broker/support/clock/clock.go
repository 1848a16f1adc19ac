package clock

import (
	"sync/atomic"
	"time"
)

// The clock of a machine may jump: a virtual machine resumes, a time server is wrong. So it is compared with the monotonic clock, which cannot be set but
// does not know the date. A jump forward is believed when the new time has held for a while; until then the time goes on from where it was.

const (
	// clockStep is the longest step forward that is believed at once: people and time servers make such.
	clockStep = 90 * time.Second
	// clockHold is how long a new time has to hold until everything is done by it that waits for a time, and AgeHold until something is given up by it.
	clockHold = 3 * time.Second
	AgeHold   = time.Hour
	// clockDrift is by how much the two clocks may part before that is written down.
	clockDrift = 100 * time.Millisecond
)

// Clock is the time by which the broker does what it does later. It belongs to any goroutine.
type Clock struct {
	read    func() (wall, real int64) // ms since 1970, and by the monotonic clock
	time    line
	settled line // for what is given up for good
	sets    atomic.Int64
}

// New makes the clock of a broker: that of the machine, unless one of the others is given.
func New(now func() time.Time, ms func() int64) *Clock {
	c := &Clock{time: line{hold: clockHold.Milliseconds()}, settled: line{hold: AgeHold.Milliseconds()}}
	switch {
	case ms != nil:
		c.read = func() (wall, real int64) { return ms(), time.Since(epoch).Milliseconds() }
	case now != nil:
		c.read = func() (wall, real int64) { return now().UnixMilli(), time.Since(epoch).Milliseconds() }
	default:
		c.read = func() (wall, real int64) {
			t := time.Now() // has both
			return t.UnixMilli(), t.Sub(epoch).Milliseconds()
		}
	}
	wall, real := c.read()
	c.time.set(wall, real)
	c.settled.course.Store(&course{ahead: unsettled, since: real, other: wall - real, doubt: true})
	return c
}

// unsettled is the course of a time before everything.
const unsettled = -1 << 60

// Now is the time in ms since 1970.
func (c *Clock) Now() int64 {
	now, _ := c.time.at(c.read())
	return now
}

// Old is the time by which something may be given up for good, in ms since 1970: that of a clock that has been right for AgeHold. It is before
// everything as long as no time has been.
func (c *Clock) Old() int64 {
	old, _ := c.settled.at(c.read())
	return old
}

// Set says that somebody has set the clock on purpose, so that what it tells now is true.
func (c *Clock) Set() {
	wall, real := c.read()
	c.time.set(wall, real)
	c.settled.set(wall, real)
	c.sets.Add(1)
}

// Jump is by how much the clock has jumped, in ms, and when that was by the monotonic clock; ok is false when nothing is given up by the new time yet.
func (c *Clock) Jump() (by, since int64, ok bool) {
	c.Old()
	s := c.settled.course.Load()
	return s.by, s.since, s.doubt && s.by != 0
}

// Reading is what the clocks tell at one moment.
type Reading struct{ wall, real, sets int64 }

// Read reads them.
func (c *Clock) Read() (r Reading) {
	r.wall, r.real = c.read()
	r.sets = c.sets.Load()
	return r
}

// Step is how far the clock has jumped since an earlier reading. One that was set on purpose, or stands still, has not.
func (r Reading) Step(before Reading) time.Duration {
	step := time.Duration(r.wall-before.wall-(r.real-before.real)) * time.Millisecond
	if r.sets != before.sets || r.wall == before.wall || step.Abs() <= clockDrift {
		return 0
	}
	return step
}

// line is a time that follows the wall clock, but for jumps forward: these it follows when the new time has held for a while.
type line struct {
	hold   int64 // ms
	course atomic.Pointer[course]
}

// course says by how much the wall clock is ahead of the monotonic one, in ms.
type course struct {
	ahead int64 // as it is believed
	// other is what it is since it jumped forward (doubt), or was before it was set back; since is when that was, by the monotonic clock.
	other, since int64
	doubt        bool
	by           int64 // how far the jump went that is in doubt; 0 at the start
	jumped       int64 // the sum of all jumps, ms; steps that are small, or made on purpose, are none
}

func (l *line) set(wall, real int64) {
	c := course{ahead: wall - real, since: real - l.hold}
	if was := l.course.Load(); was != nil {
		c.jumped = was.jumped
	}
	l.course.Store(&c)
}

// at is the time when the clocks tell so much, and the sum of all jumps until then, both in ms.
func (l *line) at(wall, real int64) (now, jumped int64) {
	c := l.course.Load()
	if by := wall - real - c.ahead; !c.doubt && by <= clockDrift.Milliseconds() && by >= -clockDrift.Milliseconds() {
		return wall, c.jumped
	}
	n := c.next(wall-real, real, l.hold)
	n.jumped = c.jumped
	if n.ahead-c.ahead > clockStep.Milliseconds() || c.ahead-n.ahead > clockStep.Milliseconds() {
		n.jumped += n.ahead - c.ahead
	}
	if n.ahead != c.ahead || n.since != c.since || n.doubt != c.doubt || c.other-n.other > clockDrift.Milliseconds() {
		changed := n                         // which is kept, n is not
		l.course.CompareAndSwap(c, &changed) // else somebody else has seen the same, or has set it
	}
	if n.doubt {
		return real + n.ahead, n.jumped
	}
	return wall, n.jumped
}

// next is the course when the wall clock is ahead by so much.
func (c *course) next(ahead, real, hold int64) course {
	step := clockStep.Milliseconds()
	known := ahead-c.other <= step && c.other-ahead <= step
	held := real-c.since >= hold
	switch {
	case c.ahead-ahead > step: // it was set back
		return course{ahead: ahead, other: c.ahead, since: real}
	case ahead-c.ahead <= step && !c.doubt: // it goes on, or stands still
		return course{ahead: ahead, other: c.other, since: c.since}
	case ahead-c.ahead <= step: // it jumped for a moment only
		return course{ahead: ahead, since: real - hold}
	case known && held == c.doubt: // the new time has held, or it was set back for a moment only
		return course{ahead: ahead, since: real - hold}
	case known && c.doubt:
		return course{ahead: c.ahead, other: ahead, since: c.since, doubt: true, by: c.by}
	}
	from := c.ahead
	if from == unsettled {
		from = c.other
	}
	return course{ahead: c.ahead, other: ahead, since: real, doubt: true, by: ahead - from}
}

// epoch is where the monotonic clock counts from.
var epoch = time.Now()
