package shard_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestTheEndOfALogHasTheTimeOfItsLastAppliedEntry(t *testing.T) {
	o := shard.Options{FS: vfs.NewMem(), Dir: "shard"}
	now := int64(1_700_000_000_000)
	r := mustOpen(t, setup{fs: o.FS, now: func() int64 { return now }})
	defer r.Close()
	r.command(t, putTopic("T", 1))
	require.NoError(t, raftlog.Secede(o.FS, "shard/raft", 1)) // writes the file of members, which a single server lacks
	applied := r.Applied()
	first, err := shard.InspectEnd(o, applied)
	require.NoError(t, err)
	require.Zero(t, first.Committed)

	now += 1000
	r.command(t, putTopic("Later", 1))
	second, err := shard.InspectEnd(o, applied)
	require.NoError(t, err)
	require.Greater(t, second.Newest.Time, first.Newest.Time)
	require.Equal(t, first.Newest.Time, second.Committed.UnixMilli())
}
