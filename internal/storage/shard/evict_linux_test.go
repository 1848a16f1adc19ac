//go:build !portable

package shard_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/storage/commitlog"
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
	require.Eventually(t, func() bool { // one eviction skips a page that the kernel is moving
		shard.Evict(follower.Shard, 0)
		return follower.Log().Resident(0, 100) == (disk.Type == unix.TMPFS_MAGIC)
	}, time.Minute, time.Millisecond, "only a disk in memory keeps it")
	require.Equal(t, body, follower.body(t, "T", 0, 0))
}

func TestASingleServerCountsItsLargeRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache commitlog.Cache
		cache.SetLimit(1 << 30)
		s := mustOpen(t, setup{fs: vfs.NewMem(), id: 1, voters: []uint64{1}, segment: 8 << 20, ring: 8 << 20, cache: &cache})
		defer func() { require.NoError(t, s.Close()) }()
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { shard.RunEvictions(s.Shard, ctx) })
		s.command(t, putTopic("T", 1))
		for round := 1; round <= 2; round++ {
			<-time.After(time.Second)
			b := &shard.Batch{}
			for _, size := range []int{200 << 10, 300 << 10, 200 << 10} {
				require.True(t, s.add(b, "T", 0, strings.Repeat("x", size)))
			}
			require.NoError(t, s.submit(b).Err)
			<-time.After(time.Second)
			_, large := cache.Bytes()
			require.InDelta(t, round*300<<10, large, 1000, "one record of each batch, once")
		}
	})
}
