package shard_test

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

// A sync fails, and the process starts again while the page cache still has what the disk has not. What was refused is gone, and what is acknowledged from
// then on survives a power cut, although the pages of the failed write never reach the disk.
func TestNothingIsBuiltOnWhatCouldNotBeSynced(t *testing.T) {
	mem, fail := vfs.NewCrashableMem(), &onLog{kind: errorfs.OpFileSyncData}
	set := setup{fs: errorfs.Wrap(mem, fail)}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	send := func(body string) *shard.Batch {
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, body))
		return r.submit(b)
	}
	require.NoError(t, send("before").Err)
	from := int64(r.Log().Tail())
	fail.on.Store(true)
	require.ErrorIs(t, send("refused "+strings.Repeat("x", 40_000)).Err, shard.ErrStopped)
	to := int64(r.Log().Tail())
	fail.on.Store(false)
	require.NoError(t, r.Close())

	set.fs = mem
	r = mustOpen(t, set)
	found, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.Equal(t, []string{"before"}, found)
	require.NoError(t, send("acknowledged").Err)

	after := mem.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, r.Close())
	const page = 4096
	f, err := after.OpenReadWrite("shard/log/00000000000000000000.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	first := (from + page - 1) / page * page
	_, err = f.WriteAt(make([]byte, to/page*page-first), first)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	set.fs = after
	r = mustOpen(t, set)
	defer r.Close()
	found, err = r.bodies("T", 0)
	require.NoError(t, err)
	require.Equal(t, []string{"before", "acknowledged"}, found)
}
