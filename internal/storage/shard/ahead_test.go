package shard_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestOnlyACrashWithAsyncMayHaveLostWhatWasTold(t *testing.T) {
	fs := vfs.NewCrashableMem()
	require.NoError(t, fs.MkdirAll("shard", 0o755))
	open := func(d shard.Durability) bool {
		lost, err := shard.Ahead(shard.Options{FS: fs, Dir: "shard", Durability: d})
		require.NoError(t, err)
		return lost
	}
	cut := func() { fs = fs.CrashClone(vfs.CrashCloneCfg{}) }
	settle := func() { require.NoError(t, shard.Settle(shard.Options{FS: fs, Dir: "shard"})) }
	d, err := fs.OpenDir("")
	require.NoError(t, err)
	require.NoError(t, d.Sync())
	require.NoError(t, d.Close())

	require.False(t, open(shard.Sync))
	cut()
	require.False(t, open(shard.Async), "it was open with sync")
	cut()
	require.True(t, open(shard.Async))
	cut()
	require.True(t, open(shard.Sync), "the operator has changed the setting after the power cut")
	cut()
	require.False(t, open(shard.Async))
	settle()
	settle()
	cut()
	require.False(t, open(shard.Async), "it ended in order")
}

// A disk that takes no new file is no reason not to start: the caller tells the operator.
func TestWhatCannotBeNotedIsTold(t *testing.T) {
	mem := vfs.NewMem()
	require.NoError(t, mem.MkdirAll("shard", 0o755))
	bad := errorfs.Wrap(mem, errorfs.ErrInjected.If(errorfs.Writes))
	lost, err := shard.Ahead(shard.Options{FS: bad, Dir: "shard", Durability: shard.Async})
	require.False(t, lost)
	require.ErrorContains(t, err, "injected")
	_, err = shard.Ahead(shard.Options{FS: mem, Dir: "shard", Durability: shard.Async})
	require.NoError(t, err)
	require.ErrorContains(t, shard.Settle(shard.Options{FS: bad, Dir: "shard"}), "injected")
}
