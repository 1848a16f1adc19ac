package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAMeterTellsTheLastMinuteHourAndDay(t *testing.T) {
	var m Meter
	require.Equal(t, Growth{}, m.Day(Reading{At: 5, Count: 7}))
	at := int64(0)
	for range 2 * 24 * 360 { // two days, one message of ten bytes a second
		m.Take(Reading{At: at, Count: at / 1000, Bytes: at / 100})
		at += 10_000
	}
	now := Reading{At: at, Count: at / 1000, Bytes: at / 100}
	for _, c := range []struct {
		got  Growth
		want time.Duration
		step time.Duration
	}{{m.Minute(now), time.Minute, 10 * time.Second}, {m.Hour(now), time.Hour, 10 * time.Minute}, {m.Day(now), 24 * time.Hour, time.Hour}} {
		require.GreaterOrEqual(t, c.got.Over, c.want)
		require.LessOrEqual(t, c.got.Over, c.want+c.step)
		require.InDelta(t, 1, c.got.PerSecond(c.got.Count), 1e-9)
		require.InDelta(t, 10, c.got.PerSecond(c.got.Bytes), 1e-9)
	}
	require.False(t, m.Idle())
}

func TestAMeterThatDoesNotGrowIsIdleAfterADay(t *testing.T) {
	var m Meter
	for at := int64(0); at < 24*time.Hour.Milliseconds(); at += 10_000 {
		m.Take(Reading{At: at, Count: 5})
		require.False(t, m.Idle())
	}
	m.Take(Reading{At: 24 * time.Hour.Milliseconds(), Count: 5})
	require.True(t, m.Idle())
}

func TestTicksThatComeEarlyOrLateCount(t *testing.T) {
	var m Meter
	for i, at := range []int64{0, 9_500, 20_000, 30_400, 39_900, 50_000, 60_000, 70_000} {
		m.Take(Reading{At: at, Count: int64(i)})
	}
	require.Equal(t, Growth{Over: 60_500 * time.Millisecond, Count: 6}, m.Minute(Reading{At: 70_000, Count: 7}))
}
