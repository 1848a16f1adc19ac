package shard_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// hundred stores the messages m0 to m99, each synced, and returns the disk as a power cut leaves it and where message 10 is.
func hundred(t *testing.T, set setup, mem *vfs.MemFS) (after *vfs.MemFS, at int64, size int) {
	r := mustOpen(t, set)
	r.command(t, putTopic("T", 1))
	for i := range 100 {
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, fmt.Sprint("m", i)))
		require.NoError(t, r.submit(b).Err)
		require.NoError(t, r.Log().Sync())
		if i == 10 {
			at, size = int64(b.Position(0)), len(b.Records)
		}
	}
	after = mem.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, r.Close())
	return after, at, size
}

func change(t *testing.T, fs vfs.FS, at int64, with []byte) {
	f, err := fs.OpenReadWrite("shard/log/00000000000000000000.log", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt(with, at)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// stored reads what is in a queue, past what the disk has lost.
func stored(t *testing.T, r *replica) (found []string) {
	r.RLock()
	defer r.RUnlock()
	q := r.queues.Topic([]byte("T")).Queues[0]
	for off := message.QueueOffset(0); off < q.End(); off++ {
		var e [1]queue.Entry
		n, err := q.Read(off, e[:])
		if err != nil {
			n, err = q.Stored().Read(off, e[:])
		}
		require.NoError(t, err)
		require.Equal(t, 1, n)
		if e[0].Size == 0 {
			continue
		}
		raw, err := r.Log().Read(nil, e[0].Position, int(e[0].Size))
		require.NoError(t, err)
		var rec message.Record
		_, err = rec.Parse(raw)
		require.NoError(t, err)
		require.Equal(t, off, rec.QueueOffset)
		found = append(found, string(rec.Body))
	}
	return found
}

func TestOneWrongByteInTheLogCostsNothingWithAsync(t *testing.T) {
	mem := vfs.NewCrashableMem()
	set := setup{fs: mem, durability: shard.Async}
	after, at, _ := hundred(t, set, mem)
	change(t, after, at+60, []byte{0xa5})
	set.fs = after
	r := mustOpen(t, set)
	defer r.Close()
	require.Len(t, stored(t, r), 100)
	require.Len(t, r.rec.Gaps, 1)
	require.True(t, r.rec.Gaps[0].Mended)
}

func TestDamageInTheLogCostsTheMessageThatItIsInWithAsync(t *testing.T) {
	mem := vfs.NewCrashableMem()
	set := setup{fs: mem, durability: shard.Async}
	after, at, size := hundred(t, set, mem)
	change(t, after, at, make([]byte, size))
	set.fs = after
	for start := range 3 { // the second start folds the log again, the third has a checkpoint behind the damage
		r := mustOpen(t, set)
		found := stored(t, r)
		require.Len(t, found, 99+start)
		require.NotContains(t, found, "m10")
		require.Equal(t, "m11", found[10])
		if start == 0 {
			require.Len(t, r.rec.Gaps, 1)
			require.EqualValues(t, 1, r.rec.Gaps[0].Missing())
			set.fs = after
		}
		b := &shard.Batch{}
		require.True(t, r.add(b, "T", 0, fmt.Sprint("new ", start)))
		require.NoError(t, r.submit(b).Err)
		require.EqualValues(t, 100+start, b.Msgs[0].Offset, "no offset is given twice")
		if start == 0 {
			require.NoError(t, r.Log().Sync())
			set.fs = after.CrashClone(vfs.CrashCloneCfg{})
		}
		require.NoError(t, r.Close())
	}
}

func TestDamageInTheLogIsForTheOperatorWithSync(t *testing.T) {
	mem := vfs.NewCrashableMem()
	set := setup{fs: mem}
	after, at, _ := hundred(t, set, mem)
	change(t, after, at+60, []byte{0xa5})
	set.fs = after
	_, err := set.open()
	var damage *commitlog.CorruptError
	require.ErrorAs(t, err, &damage)
	require.ErrorContains(t, err, "metaq log repair shard/log")
	gaps, err := commitlog.FindGaps("shard/log", after)
	require.NoError(t, err)
	require.NoError(t, shard.CloseGaps("shard/log", after, gaps))
	r := mustOpen(t, set)
	defer r.Close()
	require.Len(t, stored(t, r), 100)
}
