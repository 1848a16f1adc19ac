package tokenbucket

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const start = time.Hour

// limited returns a full bucket of 100 tokens that gains 100 tokens a second.
func limited() *Bucket {
	b := &Bucket{Burst: time.Second}
	b.SetRate(start, 100)
	return b
}

func TestTheZeroValueSetsNoLimit(t *testing.T) {
	var b Bucket
	b.Take(start, 1e9)
	require.Zero(t, b.Wait(start))
	require.Zero(t, b.Tokens(start))
	require.True(t, b.Full(start))
}

func TestTokensAreSavedUpToTheBurst(t *testing.T) {
	b := limited()
	b.Take(start, 100)
	require.Zero(t, b.Wait(start))
	require.InDelta(t, 25, b.Tokens(start+time.Second/4), 1e-9)
	require.False(t, b.Full(start+time.Second-1))
	require.True(t, b.Full(start+time.Second))
	b.Take(start+time.Minute, 101)
	require.Equal(t, 10*time.Millisecond, b.Wait(start+time.Minute))
}

func TestALargeRequestPassesAsDebt(t *testing.T) {
	b := limited()
	b.Take(start, 600)
	require.InDelta(t, -500, b.Tokens(start), 1e-9)
	require.Equal(t, 5*time.Second, b.Wait(start))
	require.Equal(t, time.Second, b.Wait(start+4*time.Second))
	require.Zero(t, b.Wait(start+5*time.Second))
}

func TestReturnedTokensFillTheBucketAndNoMore(t *testing.T) {
	b := limited()
	b.Take(start, 600)
	b.Take(start, -200)
	require.Equal(t, 3*time.Second, b.Wait(start))
	b.Take(start, -1000)
	b.Take(start, 200)
	require.Equal(t, time.Second, b.Wait(start))
}

func TestAChangeOfTheRateNeverMakesTheWaitLonger(t *testing.T) {
	for rate, want := range map[float64]time.Duration{0: 0, 1: 5 * time.Second, 100: 5 * time.Second, 200: 2 * time.Second, 600: 0} {
		b := limited()
		b.Take(start, 600)
		b.SetRate(start, rate)
		require.Equal(t, want, b.Wait(start), "rate %v", rate)
	}
}

func TestADebtEndsWithItsLimit(t *testing.T) {
	b := limited()
	b.Take(start, 600)
	b.SetRate(start, 0)
	b.SetRate(start, 100)
	require.True(t, b.Full(start))
}

func TestAVeryLowRateDoesNotOverflow(t *testing.T) {
	var b Bucket
	b.SetRate(start, 1.0/60)
	for range 10 {
		b.Take(start, 1<<40)
		require.Equal(t, time.Duration(maxDebt), b.Wait(start))
	}
}
