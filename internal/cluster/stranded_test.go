package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

func TestOnlyAReplicaThatCannotCatchUpIsStranded(t *testing.T) {
	const never = time.Minute
	leader := &state{Record: noderecord.Record{Self: noderecord.Member{ID: 1}}, replicaState: replicaState{Leader: 1, progress: progress{LogStart: 1000, LogEnd: 2000}}}
	for name, c := range map[string]struct {
		own   replicaState
		step  int64
		after time.Duration
	}{
		"idle":             {replicaState{Leader: 1, progress: progress{Applied: 2000, LogEnd: 2000}}, 0, never},
		"full disk":        {replicaState{Leader: 1, progress: progress{Applied: 1001, LogEnd: 1001}}, 0, never},
		"cut off":          {replicaState{progress: progress{Applied: 500, LogEnd: 500}}, 0, never},
		"applying its log": {replicaState{Leader: 1, progress: progress{LogEnd: 1500}}, 1, never},
		"overtaken":        {replicaState{Leader: 1, progress: progress{Applied: 500, LogEnd: 1000}}, 0, 2 * stillTime},
		"diverged":         {replicaState{Leader: 1, progress: progress{Applied: 500, LogEnd: 1500}}, 0, 2*stillTime + stuckTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, begun := standstill{}, time.Now()
			for time.Since(begun) < never && !w.stranded(c.own, func() *state { return leader }) {
				c.own.Applied += c.step
				<-time.After(retryPause)
			}
			require.Equal(t, c.after, time.Since(begun), name)
		})
	}
}
