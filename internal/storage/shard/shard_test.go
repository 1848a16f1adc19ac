package shard_test

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

func TestSendAndReadAndReopen(t *testing.T) {
	fs := vfs.NewMem()
	s := setup{fs: fs}
	r := mustOpen(t, s)
	r.command(t, putTopic("T", 2))
	var want [2][]string
	for i := range 500 {
		b := &shard.Batch{}
		body := fmt.Sprintf("%c message %d", 'a'+i%3, i)
		require.True(t, r.add(b, "T", int32(i%2), body))
		require.NoError(t, r.submit(b).Err)
		require.EqualValues(t, i/2, b.Msgs[0].Offset)
		want[i%2] = append(want[i%2], body)
		if i == 200 {
			r.CheckpointNow()
		}
	}
	r.command(t, &entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Queue: 1, Offset: 7}}})
	check := func() {
		t.Helper()
		for q := range int32(2) {
			got, err := r.bodies("T", q)
			require.NoError(t, err)
			require.Equal(t, want[q], got)
		}
		require.EqualValues(t, 7, r.offsets.Of([]byte("G"), []byte("T")).At(1))
	}
	check()
	require.NoError(t, r.Close())
	r = mustOpen(t, s)
	check()
	b := &shard.Batch{}
	require.True(t, r.add(b, "T", 0, "x after the restart"))
	require.NoError(t, r.submit(b).Err)
	require.EqualValues(t, 250, b.Msgs[0].Offset)
	require.NoError(t, r.Close())
	require.NoError(t, r.Close(), "closing twice is safe")
}

// Who gives up waiting may have been heard all the same: a Done of its own is called when the batch is folded.
func TestDoneIsCalledThoughNobodyWaits(t *testing.T) {
	r := mustOpen(t, setup{fs: vfs.NewMem()})
	for _, gone := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		if gone {
			cancel()
		}
		done := make(chan error, 1)
		b := &shard.Batch{Done: func(b *shard.Batch) { done <- b.Err }}
		b.Command(putTopic("T", 2))
		err := r.Do(ctx, b)
		if !gone {
			require.NoError(t, err)
			require.Len(t, done, 1, "called before Do returns")
		}
		require.NoError(t, <-done)
		cancel()
	}
	require.NoError(t, r.Close())
}

// reservingDisk keeps blocks for the superuser, as ext4 does.
type reservingDisk struct{ vfs.FS }

func (reservingDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1000 << 30, UsedBytes: 200 << 30, AvailBytes: 200 << 30}, nil
}

// Blocks that nobody uses, but that are not for us either, make a disk no fuller:
// counting them as used once gave up messages on a disk that was 58 % full.
func TestReservedBlocksAreNotInUse(t *testing.T) {
	r := mustOpen(t, setup{fs: reservingDisk{vfs.NewMem()}})
	require.InDelta(t, 0.5, r.DiskUse(), 1e-9)
	require.NoError(t, r.Close())
}

// While syncs are slow, a goroutine takes the batches that need one; what nobody is told is done where it is submitted.
func TestLazyBatchesDoNotWaitForASlowDisk(t *testing.T) {
	mem := vfs.NewCrashableMem()
	set := setup{fs: mem, slow: time.Nanosecond}
	r := mustOpen(t, set)
	to := int64(0)
	commit := func(lazy bool) (here bool) {
		to++
		done := make(chan struct{})
		b := &shard.Batch{Lazy: lazy, Done: func(*shard.Batch) {
			here = strings.Contains(string(debug.Stack()), ").Submit(")
			close(done)
		}}
		b.Command(&entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Offset: message.QueueOffset(to)}}})
		r.Submit(b)
		<-done
		return here
	}
	for commit(false) { // until the disk is known to be slow
	}
	told, left := to, mem.CrashClone(vfs.CrashCloneCfg{})
	synced := r.Stats.Sync.Snapshot().Count
	for !commit(true) { // until the goroutine lets go of the tail
	}
	require.Equal(t, synced, r.Stats.Sync.Snapshot().Count)
	require.False(t, commit(false))
	require.Greater(t, r.Stats.Sync.Snapshot().Count, synced)
	require.Equal(t, to, int64(r.offsets.Of([]byte("G"), []byte("T")).At(0)))
	require.NoError(t, r.Close())

	set.fs = left
	r = mustOpen(t, set)
	require.Equal(t, told, int64(r.offsets.Of([]byte("G"), []byte("T")).At(0)), "what somebody was told is there")
	require.NoError(t, r.Close())
}

// A batch that may be late goes with the next one that may not, when there are many, after a while, or when the shard closes.
func TestLateBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mustOpen(t, setup{fs: vfs.NewMem()})
		at := func() int64 { return int64(r.offsets.Of([]byte("G"), []byte("T")).At(0)) }
		to, done := int64(0), 0
		commit := func(late bool) {
			to++
			b := &shard.Batch{Lazy: late, Late: late, Done: func(*shard.Batch) { done++ }}
			b.Command(&entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Offset: message.QueueOffset(to)}}})
			r.Submit(b)
		}
		commit(false)
		entries := r.Stats.Entries.Load()
		commit(true)
		commit(true)
		require.Equal(t, []int64{1, 1}, []int64{at(), int64(done)})
		commit(false)
		require.Equal(t, []int64{4, 4}, []int64{at(), int64(done)})
		require.Equal(t, entries+1, r.Stats.Entries.Load())

		commit(true)
		<-time.After(time.Second)
		synctest.Wait()
		require.Equal(t, []int64{5, 5}, []int64{at(), int64(done)})

		for range 63 {
			commit(true)
		}
		require.Equal(t, int64(5), at())
		commit(true)
		require.Equal(t, []int64{69, 69}, []int64{at(), int64(done)})

		commit(true)
		require.NoError(t, r.Close())
		require.Equal(t, 70, done)
	})
}

// Nothing is synced while there is nothing to be synced, and what comes after a rest is synced as soon as anything else.
func TestWhatIsWrittenAfterARestIsSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mustOpen(t, setup{fs: vfs.NewMem(), durability: shard.Async})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- r.Run(ctx) }()
		for i := range 4 {
			r.command(t, putTopic(fmt.Sprint("T", i), 1))
			require.Less(t, r.Log().Synced(), r.Log().Written())
			<-time.After(250 * time.Millisecond) // 200 is the interval
			require.Equal(t, r.Log().Written(), r.Log().Synced())
			<-time.After(time.Duration(i) * time.Second)
		}
		cancel()
		require.NoError(t, <-ended)
		require.NoError(t, r.Close())
	})
}

// A record that a reader finds in the views can be looked up by its position, for which Applied has to be behind it.
func TestAppliedIsNeverBeforeWhatTheViewsHave(t *testing.T) {
	r := mustOpen(t, setup{fs: vfs.NewMem()})
	r.command(t, putTopic("T", 1))
	var done atomic.Bool
	var early atomic.Int64
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for !done.Load() {
				r.RLock()
				q := r.queues.Topic([]byte("T")).Queues[0]
				var last [1]queue.Entry
				if n, _ := q.Read(max(q.End()-1, 0), last[:]); n == 1 && r.Applied() <= last[0].Position {
					early.Add(1)
				}
				r.RUnlock()
			}
		})
	}
	for i := range 5_000 {
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, fmt.Sprint("a ", i)))
		require.NoError(t, r.submit(b).Err)
	}
	done.Store(true)
	readers.Wait()
	require.Zero(t, early.Load())
	require.NoError(t, r.Close())
}
