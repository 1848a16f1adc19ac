package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

// stateAfter judges a sample often enough to fire or to end any alarm.
func (w *watch) stateAfter(s *sample.Sample, k key) State {
	for range calmSamples + 1 {
		w.after(10*time.Minute, s)
	}
	return w.alarms[k].State
}

func TestAnAlarmOutlastsTheLossOfItsMessagesUntilItIsTaken(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		k := key{Lag, "G"}
		require.Equal(t, Firing, w.stateAfter(lagging("G"), k))
		overtaken := &sample.Sample{Groups: []sample.Group{{Name: "G", Jump: &sample.Jump{Messages: 200_000, Cause: metrics.JumpDeleted}}}}
		require.Equal(t, Firing, w.stateAfter(overtaken, k))
		require.Equal(t, Firing, w.stateAfter(&sample.Sample{}, k))
		require.Contains(t, w.alarms[k].Summary, "Retention has deleted 200000 messages")
		w.alarms[k].TakenBy = "ann"
		require.Equal(t, Resolved, w.stateAfter(&sample.Sample{}, k))
	})
}

func TestAnAlarmLastsWhileItsMessagesWaitForAnOperator(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		shard := func(age time.Duration, abandoned int64) *sample.Sample {
			return &sample.Sample{Replicas: []sample.Replica{{Shard: "a", Leads: true, TransactionAge: age, Holding: sample.Holding{Abandoned: abandoned}}}}
		}
		k := key{OldTransactions, "a"}
		require.Equal(t, Firing, w.stateAfter(shard(time.Hour, 0), k))
		require.Equal(t, Firing, w.stateAfter(shard(0, 1), k))
		require.Equal(t, Resolved, w.stateAfter(shard(0, 0), k))

		dead := func(age time.Duration, left int64) *sample.Sample {
			return &sample.Sample{Groups: []sample.Group{{Name: "G", DeadLetters: left, LastDead: &sample.DeadLetter{Burst: 1, Stored: 1, Age: age}}}}
		}
		k = key{DeadLetters, "G"}
		require.Equal(t, Firing, w.stateAfter(dead(0, 1), k))
		require.Equal(t, Firing, w.stateAfter(dead(48*time.Hour, 1), k))
		require.Equal(t, Resolved, w.stateAfter(dead(48*time.Hour, 0), k))
	})
}

func TestAHeldGroupRaisesOnlyItsOwnAlarm(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		fs := findings{rules: w.ruleSet(), found: map[key]*finding{}, owner: func(_, _ string) string { return "" }, held: func(string) bool { return true }}
		fs.group(&sample.Group{Name: "G", Lag: 200_000, LagAge: time.Hour}, nil)
		require.Len(t, fs.found, 1)
		require.Contains(t, fs.found, key{GroupHeld, "G"})
	})
}
