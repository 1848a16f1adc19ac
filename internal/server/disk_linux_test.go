package server_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

const mib, diskSize = 1 << 20, 400 * mib

// smallDisk reports the use of a disk of diskSize bytes, which holds one data folder and other files.
type smallDisk struct {
	vfs.FS
	folder string
	others atomic.Int64
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	used := d.others.Load()
	_ = filepath.Walk(d.folder, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // files come and go
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	used = min(used, diskSize)
	return vfs.DiskUsage{TotalBytes: diskSize, UsedBytes: uint64(used), AvailBytes: uint64(diskSize - used)}, nil
}

func (m *member) diskUsed() int64 {
	u, _ := m.disk.GetDiskUsage("")
	return int64(u.UsedBytes)
}

// fillDisk adds or removes other files, so that a number of bytes is used.
func (m *member) fillDisk(used int64) {
	d := m.disk.(*smallDisk)
	d.others.Store(0)
	d.others.Store(used - m.diskUsed())
}

func smallMember(t *testing.T) *member {
	m := newMember(t)
	m.disk = &smallDisk{FS: vfs.Default, folder: m.data}
	return m
}

func TestEachReplicaKeepsItsDiskLimits(t *testing.T) {
	t.Parallel()
	all := []*member{smallMember(t), smallMember(t), smallMember(t)}
	startMembers(t, all...)
	defer stopAll(all)
	leader := memberAt(all, awaitPlaces(t, all).Leader)
	followers := slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return m == leader })
	logOf := func(m *member) *commitlog.Log { return m.broker.Shard().Log() }
	grow := func(by int64) {
		for end := int64(logOf(leader).Tail()) + by; int64(logOf(leader).Tail()) < end; {
			leader.does(t, protocol.ReqSendMessage, strings.Repeat("m", 60<<10), sendFields("T")...)
		}
	}
	awaitLog := func(m *member) {
		until(t, func() error {
			return unless(logOf(m).Start() > 0 && logOf(m).Start() == logOf(leader).Start() && logOf(m).Tail() == logOf(leader).Tail(), m.addr)
		})
	}
	grow(19 * mib)

	// A follower above disk-max-use has the leader delete what is needed, and no more.
	followers[0].fillDisk(diskSize*85/100 + 2*mib)
	awaitLog(followers[0])
	until(t, func() error { return unless(followers[0].diskUsed() <= diskSize*85/100, followers[0].diskUsed()) })
	require.EqualValues(t, 4*mib, logOf(leader).Start())

	// Without a majority below disk-stop-use sends are refused, until there is one again.
	for _, m := range followers {
		m.fillDisk(diskSize * 97 / 100)
	}
	until(t, func() error {
		err := leader.broker.Ready()
		return unless(err != nil && strings.Contains(err.Error(), followers[0].addr) && strings.Contains(err.Error(), "disk-stop-use"), err)
	})
	require.False(t, leader.broker.Refusing(), "its own disk has room")
	for _, m := range followers {
		m.fillDisk(diskSize / 2)
	}
	until(t, leader.broker.Ready)

	// A follower with no byte left cannot store the entry that deletes old messages, and frees their space all the same.
	stuck := followers[0]
	stuck.fillDisk(diskSize)
	for !stuck.broker.Shard().Full() {
		grow(mib)
	}
	grow(mib)
	leader.does(t, protocol.ReqUpdateBrokerConfig, "retention-bytes=16MiB\nretention-follower-wait=0s", "metaqShard", "*")
	awaitLog(stuck)
}

func TestShardsArePlacedOnlyWhereTheDiskHasRoom(t *testing.T) {
	t.Parallel()
	all := []*member{smallMember(t), smallMember(t), smallMember(t)}
	startMembers(t, all...)
	awaitPlaces(t, all)
	operator := all[0].cluster.Operator()
	requireRefusal := func(full *member, command func(ctx context.Context, dryRun bool) (string, error)) {
		t.Helper()
		for _, dryRun := range []bool{true, false} {
			until(t, func() error {
				outcome, err := command(t.Context(), dryRun)
				require.Error(t, err, outcome)
				return unless(strings.Contains(err.Error(), full.addr+" has no room for broker-"), err)
			})
		}
	}
	all[1].fillDisk(diskSize * 84 / 100)
	requireRefusal(all[1], func(ctx context.Context, dryRun bool) (string, error) { return operator.Rebalance(ctx, 12, dryRun) })
	require.Equal(t, threeShards, all[0].Shards())
	all[1].fillDisk(diskSize / 2)

	// A node with room for the control shard alone joins, and is ready without a share of the others.
	added := smallMember(t)
	added.join = all
	added.fillDisk(diskSize*90/100 - 6*mib)
	startMembers(t, added)
	all = append(all, added)
	defer stopAll(all)
	awaitPlaces(t, all)
	require.Len(t, added.Brokers(), 1)
	requireRefusal(added, func(ctx context.Context, dryRun bool) (string, error) { return operator.Add(ctx, added.addr, dryRun) })
	requireRefusal(added, func(ctx context.Context, dryRun bool) (string, error) {
		return operator.Remove(ctx, all[2].addr, dryRun)
	})
	requireRefusal(added, func(ctx context.Context, dryRun bool) (string, error) {
		return operator.Replace(ctx, all[2].addr, added.addr, dryRun)
	})
	require.Empty(t, shards.Layout(all[0].broker).Leaving)

	added.fillDisk(diskSize / 2)
	operate(t, func(ctx context.Context) (string, error) { return operator.Add(ctx, added.addr, false) })
	require.Greater(t, len(added.Brokers()), 1)
}

func TestReplicaThatCannotRebuildItsViewsTakesASnapshot(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	all[0].does(t, protocol.ReqUpdateBrokerConfig, "retention-bytes=8MiB", "metaqShard", "*")
	damaged, names := all[2], threeShards[:2]
	for _, name := range names {
		for range 150 {
			all[0].at(name).does(t, protocol.ReqSendMessage, strings.Repeat("m", 60<<10), sendFields("T")...)
		}
		b, release := damaged.Borrow(name)
		until(t, func() error { return unless(b.Shard().Log().Start() > 0, name) })
		release()
	}
	damaged.stop()
	for _, name := range names {
		tables, err := filepath.Glob(filepath.Join(damaged.data, name, "*", "*.sst")) // of views/ and memory/
		require.NoError(t, err)
		require.Greater(t, len(tables), 1)
		for _, path := range tables {
			require.NoError(t, os.Truncate(path, 0))
		}
	}
	damaged.join = all
	startMembers(t, damaged)
	defer damaged.stop()
	awaitPlaces(t, all)
	for _, name := range names {
		b, release := damaged.Borrow(name)
		_, found := b.Topic("T")
		release()
		require.True(t, found, name)
	}
}
