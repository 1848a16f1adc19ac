package shard_test

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// calmWorld is three replicas of which the first leads, with topic T.
func calmWorld(t *testing.T) (*world, *replica) {
	w := newWorld(1)
	w.cluster = &simCluster{w: w}
	for _, id := range w.ids() {
		require.NoError(t, w.start(w.nodes[id]))
		t.Cleanup(func() { w.nodes[id].r.Close() })
	}
	r := w.nodes[1].r
	w.found()
	r.command(t, putTopic("T", 1))
	w.drain()
	return w, r
}

// begin submits a message; done says whether it has its answer.
func (r *replica) begin() (b *shard.Batch, done *bool) {
	done = new(false)
	b = &shard.Batch{Done: func(*shard.Batch) { *done = true }}
	r.add(b, "T", 0, "body")
	return r.submit(b), done
}

func TestBatchesWaitWhileTheLeadMoves(t *testing.T) {
	w, r := calmWorld(t)
	require.NoError(t, r.MoveLead(2))
	w.flying = nil // it never hears of it
	b, done := r.begin()
	require.False(t, *done)
	for range simElection {
		r.Tick()
		w.drain()
	}
	require.True(t, *done)
	require.NoError(t, b.Err)

	before, stored := r.begin()
	require.NoError(t, r.MoveLead(3))
	b, _ = r.begin()
	w.drain()
	require.True(t, *stored)
	require.NoError(t, before.Err)
	require.ErrorIs(t, b.Err, shard.ErrNotLeader)
	require.True(t, w.nodes[3].r.Leading())
}

func TestADeposedLeaderAnswersAllItsProposals(t *testing.T) {
	w, r := calmWorld(t)
	var last *shard.Batch
	for range 5 { // more entries than the next leader writes
		last, _ = r.begin()
	}
	w.flying = nil
	for range 20 * simElection {
		w.nodes[2].r.Tick()
		w.nodes[3].r.Tick()
		w.drain()
	}
	require.ErrorIs(t, last.Err, shard.ErrLost)
	require.Equal(t, w.nodes[2].r.Log().Tail(), r.Log().Tail())
}

func TestCloseAnswersWhatIsNotCommitted(t *testing.T) {
	_, r := calmWorld(t)
	b, _ := r.begin()
	require.NoError(t, r.Close())
	require.ErrorIs(t, b.Err, shard.ErrStopped)
}

func TestAnAbandonedLeaderAnswersAllBatchesWithoutItsClock(t *testing.T) {
	_, r := calmWorld(t)
	proposed, _ := r.begin()
	require.NoError(t, r.MoveLead(2))
	waiting, _ := r.begin()
	r.Abandon()
	later, _ := r.begin()
	for _, b := range []*shard.Batch{proposed, waiting, later} {
		require.ErrorIs(t, b.Err, shard.ErrStopped)
	}
	require.NoError(t, r.Close())
}

func TestAFailedLeaderAnswersAllBatchesAtOnce(t *testing.T) {
	_, r := calmWorld(t)
	proposed, _ := r.begin()
	require.NoError(t, r.MoveLead(2))
	waiting, _ := r.begin()
	shard.Fail(r.Shard, syscall.EIO)
	for _, b := range []*shard.Batch{proposed, waiting} {
		require.ErrorIs(t, b.Err, shard.ErrStopped)
		require.ErrorIs(t, b.Err, syscall.EIO)
	}
}

// Replicas with their own goroutines elect a leader, which resigns; the next one is stopped without a word.
func TestRunningReplicasPassTheLeadOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		var running sync.WaitGroup
		all, mail := map[uint64]*replica{}, make(chan raftlog.Message, 1<<12)
		for id := uint64(1); id <= 3; id++ {
			r := mustOpen(t, setup{fs: vfs.NewMem(), id: id, voters: []uint64{1, 2, 3}, running: true, send: func(m raftlog.Message) { mail <- m }})
			defer r.Close()
			all[id] = r
			running.Go(func() { r.Run(ctx) })
		}
		defer running.Wait()
		defer stop()
		running.Go(func() {
			for ctx.Err() == nil {
				select {
				case m := <-mail:
					all[m.To()].Receive(m)
				case <-ctx.Done():
				}
			}
		})
		var want []string
		work := func() *replica {
			for ; ; <-time.After(10 * time.Millisecond) {
				require.NoError(t, ctx.Err())
				for _, r := range all {
					b, body := &shard.Batch{}, fmt.Sprint("m", len(want))
					b.Command(putTopic("T", 1))
					r.add(b, "T", 0, body)
					if r.Do(ctx, b) != nil || len(b.Msgs) == 0 {
						continue
					}
					if want = append(want, body); len(want)%30 == 0 {
						return r
					}
				}
			}
		}
		first := work()
		require.NoError(t, first.Resign(ctx))
		second := work()
		require.NotSame(t, first, second)
		require.NoError(t, second.Close())
		got, err := work().bodies("T", 0)
		require.NoError(t, err)
		require.Equal(t, want, got)
	})
}
