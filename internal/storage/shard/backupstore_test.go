package shard_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// tightDisk has room for a checkpoint, and for the second copy only once it is freed.
type tightDisk struct {
	vfs.FS
	freed atomic.Bool
}

func (d *tightDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	u := vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: 20 << 20}
	if d.freed.Load() {
		u.AvailBytes = 1 << 29
	}
	u.UsedBytes = u.TotalBytes - u.AvailBytes
	return u, nil
}

// failingReads fails each read of a file in a folder.
func failingReads(fs vfs.FS, dir string) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileRead && strings.HasPrefix(op.Path, dir) {
			return syscall.EIO
		}
		return nil
	}))
}

// withIncompleteCopy returns a shard that has dropped the segment of a popped record without renewing the second copy.
func withIncompleteCopy(t *testing.T) (setup, *tightDisk, *replica, entry.Location) {
	disk := &tightDisk{FS: vfs.NewMem()}
	set := setup{segment: 64 << 10, fs: disk, keys: true}
	r := mustOpen(t, set)
	precious(t, r, 200)
	at := precious(t, r, 200)
	r.command(t, popOf(at))
	segments := r.Log().Segments()
	for i, before := range []int{1, len(segments) - 1} {
		disk.freed.Store(i == 0)
		r.command(t, &entry.DropLog{Before: segments[before].Start, Reason: "test"})
		r.CheckpointNow()
	}
	require.Greater(t, r.Log().Start(), at.Position)
	return set, disk, r, at
}

func requireStill(t *testing.T, set setup, at entry.Location) {
	t.Helper()
	r := mustOpen(t, set)
	require.NoError(t, still(r, at))
	require.NoError(t, r.Close())
}

func TestTheSecondCopyIsCompletedOnceThereIsRoom(t *testing.T) {
	for _, by := range []string{"checkpoint", "start"} {
		t.Run(by, func(t *testing.T) {
			set, disk, r, at := withIncompleteCopy(t)
			disk.freed.Store(by == "checkpoint")
			r.command(t, putTopic("U", 1))
			r.CheckpointNow()
			require.NoError(t, r.Close())
			disk.freed.Store(true)
			if by == "start" {
				requireStill(t, set, at)
			}
			require.NoError(t, disk.RemoveAll("shard/views"))
			requireStill(t, set, at)
		})
	}
}

func TestUnreadableViewsStayWhileTheSecondCopyIsIncomplete(t *testing.T) {
	set, disk, r, at := withIncompleteCopy(t)
	require.NoError(t, r.Close())
	failing := set
	failing.fs = failingReads(disk, "shard/views")
	_, err := failing.open()
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorContains(t, err, "move the folder shard/views away")
	requireStill(t, set, at)

	require.NoError(t, disk.Rename("shard/views", "views"))
	require.NoError(t, mustOpen(t, set).Close(), "as the error advises")
}

func TestViewsAreNotRebuiltWithoutAnUnreadableSecondCopy(t *testing.T) {
	set, disk, r, at := withIncompleteCopy(t)
	disk.freed.Store(true)
	require.NoError(t, r.Close())
	requireStill(t, set, at)
	require.NoError(t, disk.RemoveAll("shard/views"))
	failing := set
	failing.fs = failingReads(disk, "shard/memory")
	_, err := failing.open()
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorContains(t, err, "move the folder shard/memory away")
	requireStill(t, set, at)
}

func TestAReplicaWithAnIncompleteSecondCopyNeedsASnapshot(t *testing.T) {
	w, leader := trimmedFollower(t)
	follower := w.nodes[2]
	replicated := setup{
		fs: &tightDisk{FS: follower.fs}, id: 2, voters: []uint64{1, 2, 3}, segment: w.segment, keys: true,
		send: func(m raftlog.Message) { w.flying = append(w.flying, m) },
	}
	follower.r = mustOpen(t, replicated)
	next := follower.r.Log().Segments()[1].Start
	leader.command(t, &entry.DropLog{Before: next, Reason: "test"})
	for range 3 {
		leader.Tick()
		w.drain()
	}
	follower.r.CheckpointNow()
	require.Equal(t, next, follower.r.Log().Start())
	require.NoError(t, follower.r.Close())
	require.NoError(t, replicated.fs.RemoveAll("shard/views"))
	_, err := replicated.open()
	require.ErrorIs(t, err, shard.ErrNeedsSnapshot)
}

func TestTheSecondCopyKeepsNoOutdatedKeys(t *testing.T) {
	const topics, topicBytes = 100, 4000
	set := setup{segment: 64 << 10, fs: vfs.NewMem(), keys: true}
	r := mustOpen(t, set)
	for i := range topics {
		put := putTopic(fmt.Sprint("large-", i), 1)
		put.Topic.Attributes = map[string]string{"description": strings.Repeat("x", topicBytes)}
		r.command(t, put)
	}
	at := precious(t, r, 200)
	r.command(t, popOf(at))
	for range 10 {
		precious(t, r, 200)
		segments := r.Log().Segments()
		r.command(t, &entry.DropLog{Before: segments[len(segments)-1].Start, Reason: "test"})
		r.CheckpointNow()
		require.InEpsilon(t, topics*topicBytes, folderBytes(t, set.fs, "shard/memory"), 0.5)
	}
	require.NoError(t, r.Close())
	require.NoError(t, set.fs.RemoveAll("shard/views"))
	requireStill(t, set, at)
}

func TestRequestsForACheckpointDoNotPileUpBehindTheSecondCopy(t *testing.T) {
	set := setup{segment: 64 << 10, fs: vfs.NewMem()}
	r := mustOpen(t, set)
	precious(t, r, 200)
	require.NoError(t, r.Close())

	var updates atomic.Int64
	release := make(chan struct{})
	set.running, set.fs = true, errorfs.Wrap(set.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpLock && strings.HasPrefix(op.Path, "shard/memory") {
			updates.Add(1)
			<-release
		}
		return nil
	}))
	r = mustOpen(t, set)
	stored := make(chan struct{})
	drop := &shard.Batch{Done: func(*shard.Batch) { close(stored) }}
	drop.Command(&entry.DropLog{Before: r.Log().Segments()[2].Start, Reason: "test"})
	r.Submit(drop)
	<-stored
	r.CheckpointNow()
	require.Eventually(t, func() bool { return updates.Load() > 0 }, time.Minute, time.Millisecond)
	for range 100 {
		r.CheckpointNow()
		runtime.Gosched()
	}
	close(release)
	require.NoError(t, r.Close())
	require.Less(t, updates.Load(), int64(10))
}

func folderBytes(t *testing.T, fs vfs.FS, dir string) (sum int64) {
	t.Helper()
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(dir, name))
		require.NoError(t, err)
		sum += info.Size()
	}
	return sum
}

// damageKeyIndex changes the header of each file of the key index.
func damageKeyIndex(t *testing.T, fs vfs.FS) {
	t.Helper()
	names, err := fs.List("shard/views/files")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		flipAt(t, fs, "shard/views/files/"+name, 20)
	}
}

func TestAReplicaRebuildsADamagedKeyIndex(t *testing.T) {
	w, _ := trimmedFollower(t)
	follower := w.nodes[2]
	damageKeyIndex(t, follower.fs)
	require.NoError(t, w.start(follower))
	require.NoError(t, follower.r.keys.Lost())
	require.NoError(t, follower.r.Close())
}

func TestADamagedKeyIndexIsRebuiltOnlyFromACompleteSecondCopy(t *testing.T) {
	set, disk, r, at := withIncompleteCopy(t)
	mustPut(t, r, "a message with a key")
	require.NoError(t, r.Close())
	damageKeyIndex(t, disk)
	disk.freed.Store(true)
	for _, rebuilt := range []bool{false, true} {
		r = mustOpen(t, set)
		require.Equal(t, rebuilt, r.keys.Lost() == nil)
		require.NoError(t, still(r, at))
		require.NoError(t, r.Close())
	}
}
