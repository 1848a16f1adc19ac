package clock

import (
	"sync/atomic"
	"time"
)

// A machine's clock may jump, because a virtual machine resumes or a time server is wrong. It is therefore compared with the monotonic
// clock, which cannot be set but does not know the date. A jump forward is trusted once the new time has lasted for a while; until then the
// time continues from where it was.

const (
	// clockStep is the longest step forward that is trusted at once. Operators and time servers make such steps.
	clockStep = 90 * time.Second
	// clockTrustDelay is how long a new time has to last before scheduled work follows it. AgeTrustDelay is the same for deleting data by age.
	clockTrustDelay = 3 * time.Second
	AgeTrustDelay   = time.Hour
	// clockDrift is how far the two clocks may drift apart before the difference is recorded.
	clockDrift = 100 * time.Millisecond
)

// Clock is the time source for the broker's scheduled work. It is safe for concurrent use.
type Clock struct {
	read    func() (wall, real int64) // ms since 1970, and by the monotonic clock
	time    timeline
	settled timeline // for irreversible deletions
	sets    atomic.Int64
}

// New returns a clock that reads now or ms if one is given, and otherwise the machine's clock.
func New(now func() time.Time, ms func() int64) *Clock {
	c := &Clock{time: timeline{trustDelay: clockTrustDelay.Milliseconds()}, settled: timeline{trustDelay: AgeTrustDelay.Milliseconds()}}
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
	c.settled.offset.Store(&clockOffset{ahead: unsettled, since: real, other: wall - real, doubt: true})
	return c
}

// unsettled is the clock offset while no time is trusted yet. It gives a time before all others.
const unsettled = -1 << 60

// Now returns the time in ms since 1970.
func (c *Clock) Now() int64 {
	now, _ := c.time.at(c.read())
	return now
}

// Old returns the time, in ms since 1970, by which data may be deleted for good: that of a clock that has been stable for AgeTrustDelay.
// Until there is such a time, the result is earlier than any timestamp.
func (c *Clock) Old() int64 {
	old, _ := c.settled.at(c.read())
	return old
}

// Set declares that the clock was set on purpose, so that its current time is trusted at once.
func (c *Clock) Set() {
	wall, real := c.read()
	c.time.set(wall, real)
	c.settled.set(wall, real)
	c.sets.Add(1)
}

// Jump returns how far the clock has jumped, in ms, and when, by the monotonic clock. ok is true while there is a jump that Old does not
// trust yet.
func (c *Clock) Jump() (by, since int64, ok bool) {
	c.Old()
	s := c.settled.offset.Load()
	return s.by, s.since, s.doubt && s.by != 0
}

// Reading contains the wall clock and the monotonic clock at one moment.
type Reading struct{ wall, real, sets int64 }

// Read returns the current reading of both clocks.
func (c *Clock) Read() (r Reading) {
	r.wall, r.real = c.read()
	r.sets = c.sets.Load()
	return r
}

// Step returns how far the clock has jumped since an earlier reading. A clock that was set on purpose, or stands still, has not jumped.
func (r Reading) Step(before Reading) time.Duration {
	step := time.Duration(r.wall-before.wall-(r.real-before.real)) * time.Millisecond
	if r.sets != before.sets || r.wall == before.wall || step.Abs() <= clockDrift {
		return 0
	}
	return step
}

// timeline follows the wall clock, but follows a jump forward only after the new time has lasted for trustDelay.
type timeline struct {
	trustDelay int64 // ms
	offset     atomic.Pointer[clockOffset]
}

// clockOffset says how far the wall clock is ahead of the monotonic clock, in ms.
type clockOffset struct {
	ahead int64 // as it is believed
	// other is what it is since it jumped forward (doubt), or was before it was set back; since is when that was, by the monotonic clock.
	other, since int64
	doubt        bool
	by           int64 // how far the jump went that is in doubt; 0 at the start
	jumped       int64 // the sum of all jumps, ms; steps that are small, or made on purpose, are none
}

func (l *timeline) set(wall, real int64) {
	c := clockOffset{ahead: wall - real, since: real - l.trustDelay}
	if was := l.offset.Load(); was != nil {
		c.jumped = was.jumped
	}
	l.offset.Store(&c)
}

// at returns the time for a reading of both clocks, and the sum of all jumps until then, both in ms.
func (l *timeline) at(wall, real int64) (now, jumped int64) {
	c := l.offset.Load()
	if by := wall - real - c.ahead; !c.doubt && by <= clockDrift.Milliseconds() && by >= -clockDrift.Milliseconds() {
		return wall, c.jumped
	}
	n := c.next(wall-real, real, l.trustDelay)
	n.jumped = c.jumped
	if n.ahead-c.ahead > clockStep.Milliseconds() || c.ahead-n.ahead > clockStep.Milliseconds() {
		n.jumped += n.ahead - c.ahead
	}
	if n.ahead != c.ahead || n.since != c.since || n.doubt != c.doubt || c.other-n.other > clockDrift.Milliseconds() {
		changed := n                         // which is kept, n is not
		l.offset.CompareAndSwap(c, &changed) // else somebody else has seen the same, or has set it
	}
	if n.doubt {
		return real + n.ahead, n.jumped
	}
	return wall, n.jumped
}

// next returns the new offset when the wall clock is ahead of the monotonic clock by ahead.
func (c *clockOffset) next(ahead, real, trustDelay int64) clockOffset {
	step := clockStep.Milliseconds()
	known := ahead-c.other <= step && c.other-ahead <= step
	lasted := real-c.since >= trustDelay
	switch {
	case c.ahead-ahead > step: // it was set back
		return clockOffset{ahead: ahead, other: c.ahead, since: real}
	case ahead-c.ahead <= step && !c.doubt: // it goes on, or stands still
		return clockOffset{ahead: ahead, other: c.other, since: c.since}
	case ahead-c.ahead <= step: // it jumped for a moment only
		return clockOffset{ahead: ahead, since: real - trustDelay}
	case known && lasted == c.doubt: // the new time has lasted, or the clock was set back for a moment only
		return clockOffset{ahead: ahead, since: real - trustDelay}
	case known && c.doubt:
		return clockOffset{ahead: c.ahead, other: ahead, since: c.since, doubt: true, by: c.by}
	}
	from := c.ahead
	if from == unsettled {
		from = c.other
	}
	return clockOffset{ahead: c.ahead, other: ahead, since: real, doubt: true, by: ahead - from}
}

// epoch is where the monotonic clock counts from.
var epoch = time.Now()
