package shard_test

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// tableDamages give the part of a table file that is left; -1 removes the file.
var tableDamages = map[string]float64{"empty": 0, "cut short": 0.5, "missing": -1}

func damageTables(t *testing.T, fs vfs.FS, dir string, left float64) {
	t.Helper()
	names, err := fs.List(dir)
	require.NoError(t, err)
	tables := 0
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		tables++
		path := fs.PathJoin(dir, name)
		f, err := fs.Open(path)
		require.NoError(t, err)
		b, err := io.ReadAll(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.NoError(t, fs.Remove(path))
		if left < 0 {
			continue
		}
		f, err = fs.Create(path, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.Write(b[:int(left*float64(len(b)))])
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	require.Positive(t, tables)
}

func TestViewsAreRebuiltAfterDamageOfTheirTables(t *testing.T) {
	fs := randomShard(t, 1)
	folder := func() setup { return setup{fs: crashed(t, fs), segment: 64 << 10, keys: true} }
	want := stateOf(t, folder())
	for name, left := range tableDamages {
		t.Run(name, func(t *testing.T) {
			views := folder()
			damageTables(t, views.fs, "shard/views", left)
			require.Equal(t, want, stateOf(t, views))

			both := folder()
			damageTables(t, both.fs, "shard/views", left)
			damageTables(t, both.fs, "shard/memory", left)
			r := mustOpen(t, both)
			require.NotEmpty(t, r.topicNames(t))
			require.NoError(t, r.Close())

			memory := folder()
			damageTables(t, memory.fs, "shard/memory", left)
			r = mustOpen(t, memory)
			segments := r.Log().Segments()
			r.command(t, &entry.DropLog{Before: segments[1].Start, Reason: "test"})
			r.CheckpointNow()
			require.Equal(t, segments[1].Start, r.Log().Start())
			require.NoError(t, r.Close())
			renewed := stateOf(t, memory)
			damageTables(t, memory.fs, "shard/views", left)
			require.Equal(t, renewed, stateOf(t, memory), "the second copy was written anew")
		})
	}
}

// trimmedFollower returns three replicas whose oldest segments are deleted. The second is closed.
func trimmedFollower(t *testing.T) (w *world, leader *replica) {
	w, leader = calmWorld(t)
	for i := range 300 {
		b := &shard.Batch{}
		require.True(t, leader.add(b, "T", 0, fmt.Sprint(i, strings.Repeat("m", 1000))))
		leader.submit(b)
		w.drain()
		if i == 200 {
			leader.command(t, &entry.DropLog{Before: leader.Log().Segments()[2].Start, Reason: "test"})
			w.drain()
			for _, n := range w.nodes {
				n.r.CheckpointNow()
			}
		}
	}
	require.Positive(t, w.nodes[2].r.Log().Start())
	require.NoError(t, w.nodes[2].r.Close())
	return w, leader
}

func TestReplicaRebuildsItsViewsAfterRetention(t *testing.T) {
	w, leader := trimmedFollower(t)
	follower := w.nodes[2]
	damageTables(t, follower.fs, "shard/views", 0)
	for range 2 { // the second start uses the rebuilt views
		require.NoError(t, w.start(follower))
		leader.begin()
		for range 3 {
			leader.Tick()
			w.drain()
		}
		require.Equal(t, leader.Applied(), follower.r.Applied())
		require.Equal(t, leader.topicNames(t), follower.r.topicNames(t))
		queueOf := func(r *replica) []any {
			for _, b := range r.queues.Bounds() {
				require.NoError(t, b.Trim())
			}
			q := r.queues.Topic([]byte("T")).Queues[0]
			return []any{r.queues.Start(), q.Min(), q.End(), entriesOf(t, q)}
		}
		require.Equal(t, queueOf(leader), queueOf(follower.r))
		require.NoError(t, follower.r.Close())
	}
}

func TestReplicaWithoutASecondCopyNeedsASnapshot(t *testing.T) {
	w, _ := trimmedFollower(t)
	fs := w.nodes[2].fs
	damageTables(t, fs, "shard/views", 0.5)
	damageTables(t, fs, "shard/memory", 0.5)
	for range 2 {
		_, err := setup{fs: fs, id: 2, voters: []uint64{1, 2, 3}, segment: w.segment, send: func(raftlog.Message) {}}.open()
		require.ErrorIs(t, err, shard.ErrNeedsSnapshot)
	}
}

// failingViews fails each sync of a file in the folder of the views.
func failingViews(fs vfs.FS) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) && strings.HasPrefix(op.Path, "shard/views/") {
			return syscall.EIO
		}
		return nil
	}))
}

// The node would delete a replica that needs a snapshot.
func TestAReplicaThatCannotWriteNewViewsNeedsNoSnapshot(t *testing.T) {
	w, leader := trimmedFollower(t)
	follower := w.nodes[2]
	damageTables(t, follower.fs, "shard/views", 0)
	_, err := setup{fs: failingViews(follower.fs), id: 2, voters: []uint64{1, 2, 3}, segment: w.segment, send: func(raftlog.Message) {}}.open()
	require.ErrorIs(t, err, syscall.EIO)
	require.NotErrorIs(t, err, shard.ErrNeedsSnapshot)

	require.NoError(t, w.start(follower))
	require.Equal(t, leader.topicNames(t), follower.r.topicNames(t))
	require.NoError(t, follower.r.Close())
}
