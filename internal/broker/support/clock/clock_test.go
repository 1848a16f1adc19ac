package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// twoClocks are the wall clock and the monotonic one, in ms, as a test wants them.
type twoClocks struct{ wall, real int64 }

func (c *twoClocks) read() (wall, real int64) { return c.wall, c.real }

// pass lets a time pass by both.
func (c *twoClocks) pass(d time.Duration) {
	c.wall += d.Milliseconds()
	c.real += d.Milliseconds()
}

const hour = int64(time.Hour / time.Millisecond)

func newTwoClocks() (*twoClocks, *Clock) {
	two := &twoClocks{wall: 1_800_000_000_000, real: 5000}
	c := New(nil, nil)
	c.read = two.read
	c.Set()
	return two, c
}

func TestTheClockGoesOnWhileTheWallClockIsAheadForAMoment(t *testing.T) {
	two, c := newTwoClocks()
	for _, ahead := range []int64{clockStep.Milliseconds() + 1, hour, 100 * hour, 500_000 * hour} {
		for range 3 { // once is no reason to believe it the next time
			begin := two.wall
			two.wall += ahead
			require.Equal(t, begin, c.Now())
			two.pass(clockTrustDelay - time.Millisecond)
			require.Equal(t, begin+clockTrustDelay.Milliseconds()-1, c.Now())
			two.wall -= ahead
			require.Equal(t, two.wall, c.Now())
			two.pass(time.Second)
			require.Equal(t, two.wall, c.Now())
		}
	}
}

func TestTheClockIsBelievedWhenItHasHeld(t *testing.T) {
	two, c := newTwoClocks()
	begin := two.wall
	two.wall += 100 * hour
	require.Equal(t, begin, c.Now())
	two.pass(clockTrustDelay / 2)
	two.wall += hour // it jumps again, and has to hold anew
	c.Now()
	two.pass(clockTrustDelay - time.Millisecond)
	require.Equal(t, begin+clockTrustDelay.Milliseconds()*3/2-1, c.Now())
	two.pass(time.Millisecond)
	require.Equal(t, two.wall, c.Now())

	two.wall += 100 * hour
	c.Set()
	require.Equal(t, two.wall, c.Now(), "it was set on purpose")
}

func TestTheClockMayBeSetBackAndStandStill(t *testing.T) {
	two, c := newTwoClocks()
	two.wall -= hour
	require.Equal(t, two.wall, c.Now(), "what waits for a moment is not early")
	two.pass(clockTrustDelay - time.Millisecond)
	two.wall += hour
	require.Equal(t, two.wall, c.Now(), "that was a moment only")

	for range 1000 { // stands still
		two.real += 10_000
		require.Equal(t, two.wall, c.Now())
	}
	two.wall += time.Minute.Milliseconds()
	require.Equal(t, two.wall, c.Now(), "a small step")
}

func TestNothingIsOldByAClockThatWasNotRightForAnHour(t *testing.T) {
	two, c := newTwoClocks()
	c.settled.offset.Store(&clockOffset{ahead: unsettled, doubt: true}) // as at the start
	require.Negative(t, c.Old())
	two.pass(AgeTrustDelay - time.Millisecond)
	require.Negative(t, c.Old())
	two.wall -= 2 * hour // a step back is a step, too
	require.Negative(t, c.Old())
	two.pass(AgeTrustDelay)
	require.Equal(t, two.wall, c.Old())

	begin := two.wall
	two.wall += 100 * hour
	require.Equal(t, begin, c.Old())
	by, _, ok := c.Jump()
	require.True(t, ok)
	require.Equal(t, 100*hour, by)
	for range 59 {
		two.pass(time.Minute)
		require.Less(t, c.Old(), begin+hour)
	}
	two.pass(time.Minute)
	require.Equal(t, two.wall, c.Old())
	_, _, ok = c.Jump()
	require.False(t, ok)
}

func TestReadingTheClockDoesNotAllocate(t *testing.T) {
	c := New(nil, nil)
	require.Zero(t, testing.AllocsPerRun(1000, func() { c.Now() }))
	two, c := newTwoClocks()
	two.wall += hour
	c.Now()
	require.Zero(t, testing.AllocsPerRun(1000, func() { c.Now() }), "nor while it is in doubt")
}
