package alarm

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func TestAlarmsAddUpAHolderOverItsShards(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		of := func(shard, group string, mebibytes int64) sample.Replica {
			h := sample.Holder{Topic: "T", Kind: sample.HeldByGroup, Name: group, Messages: 10, Bytes: mebibytes << 20, Absent: time.Hour, AbsenceUse: 0.5}
			return sample.Replica{Node: "n", Shard: shard, Leads: true, DiskUse: 0.85, Holding: sample.Holding{Largest: h, Absent: []sample.Holder{h}}}
		}
		fs := findings{rules: w.ruleSet(), found: map[key]*finding{}, owner: func(_, _ string) string { return "" }}
		fs.holding([]sample.Replica{of("a", "spread", 100), of("b", "single", 150), of("c", "spread", 100)})
		require.Contains(t, fs.found[key{Disk, "n"}].summary, "200 MiB of topic T: group spread")
		require.Contains(t, fs.found[key{GroupAbsent, "spread"}].summary, "holds 20 messages")
	})
}

func TestAQueueForDelaysRaisesAnAlarmOnlyForOverdueMessages(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		alarms := func(g sample.Group, delay time.Duration) int {
			fs := findings{rules: w.ruleSet(), found: map[key]*finding{}, owner: func(_, _ string) string { return "" }}
			fs.delay = func(string) time.Duration { return delay }
			fs.group(&g, nil)
			return len(fs.found)
		}
		waiting := sample.Group{Name: "in_an_hour", Lag: 200_000, LagAge: 59 * time.Minute}
		require.Zero(t, alarms(waiting, time.Hour))
		require.Equal(t, 3, alarms(waiting, 0), "lag, lag-age and no-consumer")
		require.Equal(t, 3, alarms(waiting, 30*time.Minute))
		waiting.Members = 1
		require.Equal(t, 2, alarms(waiting, time.Hour), "a queue with consumers is meant to be consumed")
	})
}
