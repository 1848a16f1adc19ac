package ratelimiter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
)

// observe reports, for a while, sends of each importance that wait so long.
func observe(n *Node, span, wait time.Duration, importances ...Importance) {
	for range span / interval {
		<-time.After(interval)
		for _, i := range importances {
			n.Observe(time.Now().Add(-wait), wait, 1, i)
		}
	}
}

func TestTheLadderRisesAsFarAsItHelpsAndFallsSlowly(t *testing.T) {
	for want, importances := range map[int][]Importance{limitconfig.StepReads: {Normal}, limitconfig.StepLow: {Low, Normal}, limitconfig.StepNormal: {Normal, High}} {
		synctest.Test(t, func(t *testing.T) {
			var reduced bool
			n := NewNode(Options{ReduceReads: func(r bool) { reduced = r }})
			defer n.Close()
			observe(n, 3*interval, time.Second, importances...)
			require.Zero(t, n.Step(), "a short stall changes nothing")
			observe(n, 3*time.Second, 80*time.Millisecond, importances...)
			require.Equal(t, want, n.Degradation().Step)
			require.True(t, reduced)
			require.Zero(t, n.paceOf(High))
			observe(n, 5*time.Second, time.Millisecond, importances...)
			require.Equal(t, want, n.Step())
			<-time.After(time.Minute)
			require.Zero(t, n.Degradation().Step, "also without sends")
			require.False(t, reduced)
		})
	}
}

func TestASlowDiskAloneDoesNotKeepANodeDegraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := NewNode(Options{})
		defer n.Close()
		observe(n, time.Minute, 5*time.Millisecond, High)
		require.Zero(t, n.Step())
		observe(n, 3*time.Second, 20*time.Millisecond, High)
		require.Equal(t, limitconfig.StepNormal, n.Step())
	})
}

func TestSingleLateSendsRaiseTheLadderOnlyBesideAFlood(t *testing.T) {
	for flood, want := range map[int]int{0: limitconfig.StepNone, 1000: limitconfig.StepNormal} {
		synctest.Test(t, func(t *testing.T) {
			n := NewNode(Options{})
			defer n.Close()
			for range 30 {
				<-time.After(interval)
				n.Observe(time.Now().Add(-time.Millisecond), time.Millisecond, flood, Normal)
				n.Observe(time.Now().Add(-time.Millisecond), time.Millisecond, 19, High)
				n.Observe(time.Now().Add(-12*time.Millisecond), 12*time.Millisecond, 1, High)
			}
			require.Equal(t, want, n.Step())
		})
	}
}
