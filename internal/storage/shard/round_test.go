package shard_test

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// maxInlineSlowSyncs is how long a test waits for something that should happen soon.
const maxInlineSlowSyncs = time.Minute

// stall is a disk whose syncs of the log can be made to hang.
type stall struct {
	hangs atomic.Bool
	held  chan struct{} // gets one for each sync that hangs
	open  chan struct{}
}

func newStall() *stall { return &stall{held: make(chan struct{}, 100), open: make(chan struct{})} }

func (s *stall) fs() vfs.FS {
	return errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") && s.hangs.Load() {
			s.held <- struct{}{}
			<-s.open
		}
		return nil
	}))
}

// release lets the disk answer, for good.
func (s *stall) release() {
	s.hangs.Store(false)
	close(s.open)
}

func await(t *testing.T, ch <-chan struct{}, what string) {
	t.Helper()
	select {
	case <-ch:
	case <-time.After(maxInlineSlowSyncs):
		require.FailNow(t, "this did not happen: "+what)
	}
}

// While a sync takes long, more is submitted than half a ring has room for: all of it is stored in its order, but for the one batch that could never be.
func TestMoreThanARoundIsStoredInItsOrder(t *testing.T) {
	for _, segment := range []int64{64 << 10, 1 << 20} {
		disk := newStall()
		r := mustOpen(t, setup{fs: disk.fs(), segment: segment})
		r.command(t, putTopic("T", 1))
		disk.hangs.Store(true)
		var all sync.WaitGroup
		submit := func(b *shard.Batch) {
			all.Add(1)
			b.Done = func(*shard.Batch) { all.Done() }
			r.Submit(b)
		}
		first := &shard.Batch{}
		require.True(t, r.add(first, "T", 0, "first"))
		go submit(first)
		await(t, disk.held, "a sync hangs")
		batches := make([]*shard.Batch, 60) // 1.8 MB; the ring has 1 MiB
		for i := range batches {
			batches[i] = &shard.Batch{}
			require.True(t, r.add(batches[i], "T", 0, strings.Repeat("x", 30_000)))
			submit(batches[i])
		}
		tooLarge := &shard.Batch{}
		require.True(t, r.add(tooLarge, "T", 0, strings.Repeat("x", r.MaxBatch())))
		submit(tooLarge)
		last := &shard.Batch{}
		require.True(t, r.add(last, "T", 0, "last"))
		submit(last)
		disk.release()
		all.Wait()
		require.NoError(t, first.Err)
		for i, b := range append(batches, last) {
			require.NoError(t, b.Err)
			require.Equal(t, message.QueueOffset(i+1), b.Msgs[0].Offset)
		}
		require.ErrorIs(t, tooLarge.Err, shard.ErrTooLarge)
		require.NoError(t, r.Close())
	}
}

// The batches are so small and so many that their headers count for the size of a round.
func TestAnExclusiveBatchSharesNoEntry(t *testing.T) {
	disk := newStall()
	files := disk.fs()
	r := mustOpen(t, setup{fs: files})
	r.command(t, putTopic("T", 1))
	disk.hangs.Store(true)
	batches := make([]shard.Batch, 6001)
	var all sync.WaitGroup
	all.Add(len(batches))
	for i := range batches {
		b := &batches[i]
		b.Exclusive, b.Done = i%3 == 0, func(*shard.Batch) { all.Done() }
		require.True(t, r.add(b, "T", 0, "x"))
		if i == 0 {
			go r.Submit(b)
			await(t, disk.held, "a sync hangs")
		} else {
			r.Submit(b)
		}
	}
	disk.release()
	all.Wait()
	require.NoError(t, r.Close())
	stored, shared := 0, false
	require.NoError(t, commitlog.Walk("shard/log", files, 0, func(_ string, f commitlog.Frame) error {
		for range f.Count {
			require.Equal(t, batches[stored].Exclusive, f.Flags&commitlog.FlagExclusive != 0, "batch %d", stored)
			stored++
		}
		shared = shared || f.Count > 1
		return nil
	}))
	require.Len(t, batches, stored)
	require.True(t, shared, "other batches still share entries")
}

// Others go on submitting without end; who found the tail free is not kept by that.
func TestWhoHoldsTheTailGetsRidOfIt(t *testing.T) {
	r := mustOpen(t, setup{fs: vfs.NewMem(), durability: shard.Async, slow: time.Nanosecond})
	r.command(t, putTopic("T", 1))
	var returned atomic.Bool
	ended := make(chan struct{})
	var next func(*shard.Batch)
	next = func(*shard.Batch) {
		if returned.Load() {
			close(ended)
			return
		}
		b := &shard.Batch{Done: next}
		b.Command(putTopic("T", 1))
		r.Submit(b)
	}
	next(nil)
	returned.Store(true)
	await(t, ended, "what was left is processed")
	require.NoError(t, r.Close())
}

// What waits for the tail is counted: who brings messages is to wait first, then who brings anything, until half of it is gone.
func TestWhoBringsMoreIsToldToWait(t *testing.T) {
	disk := newStall()
	r := mustOpen(t, setup{fs: disk.fs()})
	r.command(t, putTopic("T", 1))
	disk.hangs.Store(true)
	var all sync.WaitGroup
	submit := func(bytes int) {
		all.Add(1)
		b := &shard.Batch{Done: func(b *shard.Batch) {
			if b.Err != nil {
				panic(b.Err)
			}
			all.Done()
		}}
		if !r.add(b, "T", 0, strings.Repeat("x", bytes)) {
			panic("no topic")
		}
		r.Submit(b)
	}
	go submit(1)
	await(t, disk.held, "a sync hangs")
	const ring = 1 << 20
	for waits := 0; waits < ring; waits += 100_000 {
		require.False(t, r.Overloaded(true))
		submit(100_000)
	}
	require.True(t, r.Overloaded(true))
	require.False(t, r.Overloaded(false))
	for range 11 {
		submit(100_000)
	}
	require.True(t, r.Overloaded(false))
	relieved := make(chan struct{})
	r.AfterOverload(func() { close(relieved) })
	select {
	case <-relieved:
		require.FailNow(t, "the disk still hangs")
	default:
	}
	disk.release()
	await(t, relieved, "there is room again")
	all.Wait()
	require.False(t, r.Overloaded(true))
	again := make(chan struct{})
	r.AfterOverload(func() { close(again) })
	await(t, again, "who comes late is told at once")
	require.NoError(t, r.Close())
}

// While a sync hangs, the submitter's other work is given away, views are read, and it is told; then everything is as if nothing had been.
func TestADiskThatHangsKeepsOnlyTheHolder(t *testing.T) {
	disk := newStall()
	r := mustOpen(t, setup{fs: disk.fs()})
	r.command(t, putTopic("T", 1))
	require.NoError(t, r.Hangs())
	disk.hangs.Store(true)
	stuck, done := make(chan struct{}), make(chan struct{})
	b := &shard.Batch{Stuck: func() { close(stuck) }, Done: func(*shard.Batch) { close(done) }}
	require.True(t, r.add(b, "T", 0, "x"))
	go r.Submit(b)
	await(t, disk.held, "a sync hangs")
	await(t, stuck, "the submitter is told to be stuck")
	second := &shard.Batch{Done: func(*shard.Batch) {}}
	require.True(t, r.add(second, "T", 0, "y"), "views are read")
	r.Submit(second)
	require.Eventually(t, func() bool { return r.Hangs() != nil }, maxInlineSlowSyncs, 10*time.Millisecond)
	require.ErrorIs(t, r.Hangs(), shard.ErrHangs)
	require.ErrorContains(t, r.Hangs(), "every acknowledged message is safe")
	disk.release()
	await(t, done, "the batch is done")
	require.Eventually(t, func() bool { return r.Hangs() == nil }, maxInlineSlowSyncs, time.Millisecond)
	require.NoError(t, errors.Join(b.Err, second.Err, r.Close()))
}

// A call of Stuck after Submit has returned would give a running event loop to a second goroutine.
func TestSubmitDoesNotReturnDuringTheCallOfStuck(t *testing.T) {
	disk := newStall()
	r := mustOpen(t, setup{fs: disk.fs()})
	r.command(t, putTopic("T", 1))
	disk.hangs.Store(true)
	called, resume, returned := make(chan struct{}), make(chan struct{}), make(chan struct{})
	b := &shard.Batch{Stuck: func() { close(called); <-resume }, Done: func(*shard.Batch) {}}
	require.True(t, r.add(b, "T", 0, "x"))
	go func() { r.Submit(b); close(returned) }()
	await(t, called, "Stuck is called")
	disk.release()
	select {
	case <-returned:
		t.Error("Submit has returned before Stuck")
	case <-time.After(100 * time.Millisecond):
	}
	close(resume)
	await(t, returned, "Submit returns")
	require.NoError(t, errors.Join(b.Err, r.Close()))
}
