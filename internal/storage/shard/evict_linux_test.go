//go:build !portable

package shard_test

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestOnlyAFollowerGivesUpThePageCache(t *testing.T) {
	t.Chdir(t.TempDir())
	set := setup{fs: vfs.Default, id: 1, voters: []uint64{1}, segment: 8 << 20}
	leader := mustOpen(t, set)
	leader.command(t, putTopic("T", 1))
	body := strings.Repeat("x", 64<<10)
	for range 80 {
		b := &shard.Batch{}
		require.True(t, leader.add(b, "T", 0, body))
		require.NoError(t, leader.submit(b).Err)
	}
	end := shard.Evict(leader.Shard, 0)
	require.Equal(t, leader.Log().Tail(), end)
	require.True(t, leader.Log().Resident(0, 100))
	require.NoError(t, leader.Close())

	set.send = func(raftlog.Message) {}
	follower := mustOpen(t, set)
	defer func() { require.NoError(t, follower.Close()) }()
	require.False(t, follower.Leads())
	require.GreaterOrEqual(t, shard.Evict(follower.Shard, 0), end)
	var disk unix.Statfs_t
	require.NoError(t, unix.Statfs(".", &disk))
	require.Equal(t, disk.Type == unix.TMPFS_MAGIC, follower.Log().Resident(0, 100), "only a disk in memory keeps it")
	require.Equal(t, body, follower.body(t, "T", 0, 0))
}
