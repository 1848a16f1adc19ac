package period

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARoundedWaitEndsAtTheNearestSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 10*time.Second, Round(10*time.Second))
		<-time.After(300 * time.Millisecond)
		require.Equal(t, 9700*time.Millisecond, Round(10*time.Second))
		<-time.After(699 * time.Millisecond)
		require.Equal(t, 10001*time.Millisecond, Round(10*time.Second))
	})
}

func TestTimersOfAPeriodExpireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, time.Second, Until(time.Second))
		early := After(time.Second)
		<-time.After(300 * time.Millisecond)
		require.Equal(t, 700*time.Millisecond, Align(time.Second, time.Second))
		require.Equal(t, 900*time.Millisecond, Align(900*time.Millisecond, time.Second))
		require.Equal(t, <-After(time.Second), <-early)
	})
}

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.True(t, Sleep(ctx, time.Second))
		require.False(t, Sleep(ctx, time.Hour))
		require.False(t, Sleep(ctx, 0))
		require.Equal(t, 3*time.Second, time.Since(began))
	})
}
