package broker

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// A window of ten minutes lasts for ten minutes, whatever the clock does.
func TestADedupWindowSurvivesTheClock(t *testing.T) {
	for name, clock := range map[string]struct{ first, second, speed int64 }{
		"right": {0, 0, 1}, "ahead": {100 * hour, 0, 1}, "back": {-100 * hour, 0, 1}, "still": {0, 0, 0},
		"ahead, then right": {100 * hour, -100 * hour, 1}, "back, then right": {-100 * hour, 100 * hour, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := benchBroker(t)
			putOnce(t, b, 10_000)
			var wall, real atomic.Int64
			wall0, real0 := b.steady.read()
			b.steady.read = func() (int64, int64) { return wall0 + wall.Load(), real0 + real.Load() }
			pass := func(d time.Duration) {
				for range d / time.Second {
					wall.Add(1000 * clock.speed)
					real.Add(1000)
					b.ages.look() // as retention does
				}
			}
			stored := func(key string) bool {
				r := benchSend()
				r.Properties = message.AppendProperty(nil, message.PropertyUniqueKey, key)
				_, batch, err := b.ColdSend(t.Context(), &r)
				require.NoError(t, err)
				return !batch.Msgs[0].Duplicate
			}
			for i := range 1100 { // more than a block, which could be forgotten
				require.True(t, stored(fmt.Sprint(i)))
			}
			wall.Add(clock.first)
			pass(2 * time.Minute)
			require.True(t, stored("meanwhile"))
			require.False(t, stored("0"))
			wall.Add(clock.second)
			pass(7*time.Minute + 50*time.Second)
			require.True(t, stored("later"))
			require.False(t, stored("0"))
			pass(20 * time.Second)
			require.True(t, stored("0"))
			require.False(t, stored("meanwhile"))
			pass(2 * time.Minute)
			require.True(t, stored("meanwhile"))
			for range 150 {
				require.True(t, stored("again and again"))
				require.False(t, stored("again and again"))
				pass(11 * time.Minute)
			}
		})
	}
}

func TestAgesOfAnEarlierRunInADedupWindow(t *testing.T) {
	const minute = hour / 60
	a := newAging(someday, 10)
	a.wall += 100 * hour
	a.run(time.Minute)
	require.Equal(t, 6*minute, a.ages.inWindow(1, someday-5*minute))
	require.Equal(t, minute, a.ages.inWindow(1, someday+50*hour), "a stamp of a clock that was ahead")
}

func TestMarksStayFewAndPrecise(t *testing.T) {
	const seconds = 20_000
	var ms timeMarks
	for s := range int64(seconds) {
		ms = ms.add(message.Position(s+1), s*1000)
	}
	require.Less(t, len(ms), 300)
	for s := range int64(seconds) {
		got, age := ms.since(message.Position(s), seconds*1000), (seconds-s)*1000
		require.LessOrEqual(t, got, age)
		require.GreaterOrEqual(t, got, age-age/markPrecision)
	}
}
