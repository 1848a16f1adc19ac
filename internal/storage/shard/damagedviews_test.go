package shard_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/kv"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

// TestDamageOfViewsThatIsFoundWhileRunning: a start need not read the part of the store that is damaged. The shard stops when it comes upon it, and the next
// start folds the views again, whatever it would read of them.
func TestDamageOfViewsThatIsFoundWhileRunning(t *testing.T) {
	mem := vfs.NewMem()
	set := setup{fs: mem}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	for range 100 {
		b := &shard.Batch{}
		for range 200 {
			require.True(t, r.add(b, "T", 0, "m"))
		}
		require.NoError(t, r.submit(b).Err)
	}
	want, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.NoError(t, r.Close())

	r = mustOpen(t, set)
	names, err := mem.List("shard/views")
	require.NoError(t, err)
	for _, n := range names {
		if !strings.HasSuffix(n, ".sst") {
			continue
		}
		f, err := mem.OpenReadWrite("shard/views/"+n, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		info, err := f.Stat()
		require.NoError(t, err)
		for at := int64(0); at < info.Size(); at += 100 {
			_, err = f.WriteAt([]byte{0xff, 0x55}, at)
			require.NoError(t, err)
		}
		require.NoError(t, f.Close())
	}
	_, err = r.queues.Topic([]byte("T")).Queues[0].Stored().Read(10_000, make([]queue.Entry, 1000))
	require.ErrorIs(t, err, kv.ErrDamaged)
	r.CheckpointNow()
	require.ErrorIs(t, r.failed, kv.ErrDamaged)
	require.ErrorIs(t, r.Close(), kv.ErrDamaged)

	r = mustOpen(t, set)
	found, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.Equal(t, want, found)
	require.NoError(t, goOn(r))
	require.NoError(t, r.Close())
}

func TestReadOnlyFileSystemIsNamed(t *testing.T) {
	set := setup{fs: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpLock {
			return syscall.EROFS
		}
		return nil
	}))}
	_, err := set.open()
	require.ErrorContains(t, err, "read-only")
	require.ErrorContains(t, err, "start again")
}
