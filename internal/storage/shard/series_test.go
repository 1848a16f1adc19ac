package shard_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestASeriesIsNotInterruptedAndEndsAtItsFirstFailure(t *testing.T) {
	r := mustOpen(t, setup{fs: newStall().fs()})
	r.command(t, putTopic("T", 1))
	var all sync.WaitGroup
	batch := func(body string) *shard.Batch {
		b := &shard.Batch{Done: func(*shard.Batch) { all.Done() }}
		all.Add(1)
		require.True(t, r.add(b, "T", 0, body))
		return b
	}
	var series, others []*shard.Batch
	for i := range 40 { // more than the ring has
		series, others = append(series, batch(fmt.Sprint(i, strings.Repeat("x", 30_000)))), append(others, batch(fmt.Sprint("other ", i)))
	}
	series = append(series, batch(strings.Repeat("x", r.MaxBatch())), batch("behind the failure"))
	go func() {
		for _, b := range others {
			r.Submit(b)
		}
	}()
	r.SubmitSeries(series)
	all.Wait()
	for i, b := range series[:40] {
		require.NoError(t, b.Err)
		require.EqualValues(t, i, b.Msgs[0].Offset-series[0].Msgs[0].Offset)
	}
	for _, b := range series[40:] {
		require.ErrorIs(t, b.Err, shard.ErrPartial)
		require.ErrorIs(t, b.Err, shard.ErrTooLarge)
	}
	bodies, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.Len(t, bodies, 80)

	require.NoError(t, r.Close())
	late := []*shard.Batch{batch("a"), batch("b")}
	r.SubmitSeries(late)
	all.Wait()
	require.ErrorIs(t, late[1].Err, shard.ErrStopped)
	require.NotErrorIs(t, late[1].Err, shard.ErrPartial)
}
