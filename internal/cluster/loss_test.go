package cluster

import (
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

func TestTheNewestLossesOfEachShardAreShownOnce(t *testing.T) {
	now := time.Now()
	daysAgo := func(shard string, days ...int) (list []noderecord.Loss) {
		for _, d := range days {
			list = append(list, noderecord.Loss{Shard: shard, Elected: now.AddDate(0, 0, -d)})
		}
		return list
	}
	seen := func(err error, losses []noderecord.Loss) surveyResult {
		return surveyResult{state: state{Record: noderecord.Record{Losses: losses}}, err: err}
	}
	found := map[uint64]surveyResult{1: seen(nil, daysAgo("a", 5, 3, 2, 1)), 2: seen(nil, daysAgo("b", 31, 29)), 3: seen(errForeign, daysAgo("c", 1))}
	require.Equal(t, slices.Concat(daysAgo("b", 29), daysAgo("a", 4, 3, 2, 1)), recentLosses(daysAgo("a", 4, 3), found, placement.Layout{}))
}

func TestAShardThatIsAddedAgainDoesNotInheritALoss(t *testing.T) {
	losses := []noderecord.Loss{{Shard: "b", Epoch: 2, Elected: time.Now()}, {Shard: "b", Epoch: 3, Elected: time.Now()}}
	removed := placement.Layout{Dropped: map[string]int{"b": 2}}
	require.Equal(t, losses[:1], recentLosses(losses[:1], nil, removed))
	require.Equal(t, losses[1:], recentLosses(losses, nil, removed.With("b")))
}

func TestALossIsShownWhileTheDiskIsFull(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	var saved noderecord.Record
	var full error = syscall.ENOSPC
	n := New(Options{Log: quiet, Throttled: quiet, Save: func(r noderecord.Record) error {
		if full == nil {
			saved = r
		}
		return full
	}})
	losses := []noderecord.Loss{{Shard: "a", Elected: time.Now()}}
	require.False(t, n.saveLosses(losses...))
	require.Equal(t, losses, n.record.Load().Losses)
	full = nil
	require.True(t, n.saveLosses(losses...))
	require.Equal(t, losses, saved.Losses)
}
