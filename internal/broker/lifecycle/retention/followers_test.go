package retention

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

func TestRetentionWaitsForEachFollowerUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		segments := []commitlog.SegmentInfo{{Start: 100, FirstIndex: 10}, {Start: 200, FirstIndex: 20}, {Start: 300, FirstIndex: 30}, {Start: 400, FirstIndex: 40}}
		for index, want := range map[uint64]int{0: 100, 9: 300, 10: 100, 19: 100, 20: 200, 30: 300, 45: 300} {
			require.EqualValues(t, want, laggingFollowers{}.deletableBefore(300, segments, map[uint64]uint64{2: index, 3: 45}, time.Hour), "entry %d", index)
			require.EqualValues(t, 300, laggingFollowers{}.deletableBefore(300, segments, map[uint64]uint64{2: index}, 0))
		}
		l := laggingFollowers{}
		for i, step := range []struct{ second, third, want uint64 }{{0, 45, 100}, {0, 25, 100}, {0, 25, 200}, {0, 25, 300}, {0, 45, 300}, {0, 25, 200}} {
			require.EqualValues(t, step.want, l.deletableBefore(300, segments, map[uint64]uint64{2: step.second, 3: step.third}, time.Hour), "step %d", i)
			<-time.After(30 * time.Minute)
		}
	})
}
