package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

func TestTheNewestLossesOfEachShardAreShownOnce(t *testing.T) {
	now := time.Now()
	daysAgo := func(shard string, days ...int) (list []noderecord.Loss) {
		for _, d := range days {
			list = append(list, noderecord.Loss{Shard: shard, Elected: now.AddDate(0, 0, -d)})
		}
		return list
	}
	seen := func(err error, losses []noderecord.Loss) sighting {
		return sighting{state: state{Record: noderecord.Record{Losses: losses}}, err: err}
	}
	found := map[uint64]sighting{1: seen(nil, daysAgo("a", 5, 3, 2, 1)), 2: seen(nil, daysAgo("b", 31, 29)), 3: seen(errForeign, daysAgo("c", 1))}
	require.Equal(t, slices.Concat(daysAgo("b", 29), daysAgo("a", 4, 3, 2, 1)), recentLosses(daysAgo("a", 4, 3), found))
}
