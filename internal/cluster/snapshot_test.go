package cluster

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSnapshotsShareOneRate(t *testing.T) {
	for _, perSecond := range []int64{1000, 1 << 20} {
		synctest.Test(t, func(t *testing.T) {
			n, begun := New(Options{SnapshotRate: func() int64 { return perSecond }}), time.Now()
			defer n.Close()
			var all sync.WaitGroup
			for range 2 {
				ours, theirs := net.Pipe()
				all.Go(func() { io.Copy(io.Discard, theirs) })
				all.Go(func() { (&feed{replica: n.control, conn: ours}).Write(make([]byte, 1<<20)); ours.Close() })
			}
			all.Wait()
			require.InEpsilon(t, float64(2<<20)/float64(perSecond), time.Since(begun).Seconds(), 0.15)
			require.Equal(t, []SnapshotStatus{{Bytes: 1 << 20}, {Bytes: 1 << 20}}, n.state().Snapshots)
		})
	}
}

func TestOnlyAReplicaThatCannotCatchUpIsStranded(t *testing.T) {
	const never = time.Minute
	leader := &state{Record: Record{Self: Member{ID: 1}}, replicaState: replicaState{Leader: 1, LogStart: 1000, LogEnd: 2000}}
	for name, c := range map[string]struct {
		own   replicaState
		step  int64
		after time.Duration
	}{
		"idle":             {replicaState{Leader: 1, Applied: 2000, LogEnd: 2000}, 0, never},
		"full disk":        {replicaState{Leader: 1, Applied: 1001, LogEnd: 1001}, 0, never},
		"cut off":          {replicaState{Applied: 500, LogEnd: 500}, 0, never},
		"applying its log": {replicaState{Leader: 1, LogEnd: 1500}, 1, never},
		"overtaken":        {replicaState{Leader: 1, Applied: 500, LogEnd: 1000}, 0, 2 * stillTime},
		"diverged":         {replicaState{Leader: 1, Applied: 500, LogEnd: 1500}, 0, 2*stillTime + stuckTime},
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
