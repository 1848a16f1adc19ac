package cluster

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

func TestAShardMayBeDroppedWhileItsLeadIsMoved(t *testing.T) {
	var readsBeforeDrop atomic.Int64
	layout := func() placement.Layout {
		l := placement.Layout{}.Grow("broker-a", 2)
		if readsBeforeDrop.Add(-1) < 0 {
			return l.Without("broker-b")
		}
		return l
	}
	all := sites(t, 3)
	all[0].start(Options{Shard: "broker-a", Layout: layout}, all...)
	for _, s := range all[1:] {
		s.start(Options{Shard: "broker-a"}, all...)
	}
	for _, s := range all {
		require.NoError(t, s.form())
	}
	for reads := range int64(4) {
		readsBeforeDrop.Store(reads)
		_, err := all[0].moveLeader(t.Context(), wire.Request{Shard: "broker-b"})
		require.ErrorContains(t, err, "shard broker-b")
	}
}
