package shard_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// untilFull submits batches until one is refused because the disk is full, and says how many were stored.
func untilFull(t *testing.T, r *replica, next func(i int) *shard.Batch) (n int) {
	t.Helper()
	for ; ; n++ {
		require.Less(t, n, 10_000)
		if b := r.submit(next(n)); b.Err != nil {
			require.ErrorIs(t, b.Err, shard.ErrFull)
			return n
		}
	}
}

func one(c entry.Command) *shard.Batch {
	b := &shard.Batch{}
	b.Command(c)
	return b
}

// TestFullDiskLeavesRoomForRetention: consumers that commit on a full disk do not take the room in which retention says that there is to be some; and when
// that is used up too, the next start serves reads, and goes on when there is room.
func TestFullDiskLeavesRoomForRetention(t *testing.T) {
	mem := vfs.NewMem()
	var noRoom atomic.Bool
	set := setup{segment: 64 << 10, fs: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if noRoom.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".log") {
			return &noSpace{}
		}
		return nil
	}))}
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	noRoom.Store(true)
	sent := untilFull(t, r, func(int) *shard.Batch {
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, strings.Repeat("m", 1000)))
		return b
	})
	commits := untilFull(t, r, func(i int) *shard.Batch {
		return one(&entry.CommitOffsets{Group: "G", Topic: "T", Items: []entry.QueueAt{{Offset: message.QueueOffset(i)}}})
	})
	require.Greater(t, commits, 20)
	drops := untilFull(t, r, func(int) *shard.Batch { return one(&entry.DropLog{Reason: "test"}) })
	require.Greater(t, drops, 10)
	require.True(t, r.Full())
	require.NoError(t, r.failed)
	require.NoError(t, r.Close())

	r = mustOpen(t, set)
	require.True(t, r.Full())
	require.False(t, r.Leads())
	found, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.Len(t, found, sent)
	r.Tick()
	require.False(t, r.Leads())
	require.Error(t, r.submit(one(putTopic("U", 1))).Err)
	noRoom.Store(false)
	r.Tick()
	require.True(t, r.Leads())
	require.NoError(t, goOn(r))
	require.NoError(t, r.failed)
	require.NoError(t, r.Close())
}

// Programs that kept no room for retention have left logs in which not even a leader's first entry fits.
func TestRetentionMakesRoomInALogThatIsFullToItsLastByte(t *testing.T) {
	onSmallDisk := func(mem vfs.FS) setup {
		return setup{segment: 64 << 10, fs: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind != errorfs.OpCreate || !strings.HasSuffix(op.Path, ".log") {
				return nil
			}
			if names, _ := mem.List("shard/log"); strings.Count(strings.Join(names, " "), ".log") >= 3 {
				return &noSpace{}
			}
			return nil
		}))}
	}
	set := onSmallDisk(vfs.NewMem())
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	half := mustStore(t, r, message.TopicHalf, "PGROUP\x01P\x02")
	untilFull(t, r, func(int) *shard.Batch {
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, strings.Repeat("m", 1000)))
		return b
	})
	untilFull(t, r, func(int) *shard.Batch { return one(&entry.DropLog{}) })
	killed := crashed(t, set.fs)
	require.NoError(t, r.Close())

	for name, fs := range map[string]vfs.FS{"stopped": crashed(t, set.fs), "killed": killed} {
		t.Run(name, func(t *testing.T) {
			r := mustOpen(t, onSmallDisk(fs))
			require.False(t, r.Leads())
			second := r.Log().Segments()[1].Start
			r.command(t, &entry.DropLog{Before: second})
			r.CheckpointNow()
			require.Equal(t, second, r.Log().Start())
			afterCrash := mustOpen(t, onSmallDisk(crashed(t, fs)))
			r.Tick()
			for _, r := range []*replica{r, afterCrash} {
				require.Equal(t, second, r.queues.Start())
				_, err := r.ReadKept(nil, half.Position)
				require.NoError(t, err)
				require.NoError(t, goOn(r))
				require.NoError(t, r.Close())
			}
		})
	}
}

// mustStore stores a message with properties in a topic, which it makes if there is none.
func mustStore(t *testing.T, r *replica, topic, properties string) entry.Location {
	t.Helper()
	if r.queues.Topic([]byte(topic)) == nil {
		r.command(t, putTopic(topic, 1))
	}
	b := &shard.Batch{}
	require.True(t, r.addRecord(b, 0, &message.Record{Topic: []byte(topic), Body: []byte("body"), Properties: []byte(properties)}))
	require.NoError(t, r.submit(b).Err)
	return entry.Location{Position: b.Position(0), Size: b.Msgs[0].Size}
}

// noFreeByte is a disk that says so.
type noFreeByte struct{ vfs.FS }

func (noFreeByte) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 20, UsedBytes: 1 << 20}, nil
}

func TestSegmentsThatNobodyNeedsGoWithoutAFreeByte(t *testing.T) {
	set := setup{fs: vfs.NewMem(), segment: 64 << 10}
	dropping(t, set)
	require.NoError(t, set.fs.Remove("shard/views/reserve"))
	set.fs = noFreeByte{set.fs}
	r := mustOpen(t, set)
	defer r.Close()
	second := r.Log().Segments()[1].Start
	r.command(t, &entry.DropLog{Before: second})
	r.CheckpointNow()
	require.Equal(t, second, r.Log().Start())
}
