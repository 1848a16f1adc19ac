package shard_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// interrupted is a buffer that has something done when it first holds half a segment.
type interrupted struct {
	bytes.Buffer
	by func()
}

func (w *interrupted) Write(b []byte) (int, error) {
	if by := w.by; by != nil && w.Len() > 1<<19 {
		w.by = nil
		by()
	}
	return w.Buffer.Write(b)
}

func TestASnapshotIsWholeOrNotThere(t *testing.T) {
	r := mustOpen(t, setup{fs: vfs.NewMem(), keys: true})
	defer r.Close()
	r.command(t, putTopic("T", 1))
	r.command(t, putTopic("Late", 1))
	send := func(topic string, n int) {
		for range n {
			b := &shard.Batch{}
			r.add(b, topic, 0, "key "+strings.Repeat("x", 60_000))
			require.NoError(t, r.submit(b).Err)
		}
	}
	send("T", 60)
	w := &interrupted{by: func() { // sends go on, and retention overtakes the copy
		send("Late", 20)
		r.command(t, &entry.DropLog{Before: 2 << 20})
		r.CheckpointNow()
		send("T", 1)
	}}
	require.NoError(t, r.WriteSnapshot(t.Context(), w, commitlog.Span{}))

	fs := vfs.NewCrashableMem()
	o := shard.Options{FS: fs, Dir: "shard", ID: 2, SegmentBytes: 1 << 20}
	changed := slices.Clone(w.Bytes())
	changed[len(changed)/2]++
	for _, bad := range [][]byte{nil, w.Bytes()[:w.Len()/2], w.Bytes()[:w.Len()-1], changed} {
		require.Error(t, receive(o, bytes.NewReader(bad)))
		left, err := fs.List("")
		require.NoError(t, err)
		require.NotContains(t, left, "shard")
	}
	require.NoError(t, receive(o, w))

	copied := mustOpen(t, setup{fs: fs.CrashClone(vfs.CrashCloneCfg{}), id: 2, keys: true, send: func(raftlog.Message) {}})
	defer copied.Close()
	require.EqualValues(t, 2<<20, copied.Log().Start())
	require.Equal(t, r.Log().Tail(), copied.Log().Tail())
	require.Equal(t, []uint64{1}, copied.Status().Voters)
	require.True(t, copied.Status().InDoubt)
	bodies, err := copied.bodies("Late", 0)
	require.NoError(t, err)
	require.Len(t, bodies, 20)
}

func receive(o shard.Options, r io.Reader) error {
	c, err := shard.OpenCopy(o)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Receive(r); err != nil {
		return err
	}
	return c.Install()
}

const smallSegment = 64 << 10

// original is a shard of several small segments.
func original(t *testing.T, fs vfs.FS) *replica {
	r := mustOpen(t, setup{fs: fs, segment: smallSegment})
	t.Cleanup(func() { r.Close() })
	r.command(t, putTopic("T", 1))
	for range 40 {
		b := &shard.Batch{}
		r.add(b, "T", 0, strings.Repeat("x", 7000))
		require.NoError(t, r.submit(b).Err)
	}
	r.CheckpointNow()
	return r
}

func copyOn(fs vfs.FS) shard.Options {
	return shard.Options{FS: fs, Dir: "shard", ID: 2, SegmentBytes: smallSegment}
}

// rest is the snapshot that a disk still needs.
func (r *replica) rest(t *testing.T, fs vfs.FS) *bytes.Buffer {
	c, err := shard.OpenCopy(copyOn(fs))
	require.NoError(t, err)
	require.NoError(t, c.Close())
	var b bytes.Buffer
	require.NoError(t, r.WriteSnapshot(t.Context(), &b, c.Has))
	return &b
}

// requireCopy returns the term of the copy.
func requireCopy(t *testing.T, fs vfs.FS) uint64 {
	r := mustOpen(t, setup{fs: fs, id: 2, segment: smallSegment, send: func(raftlog.Message) {}})
	defer r.Close()
	bodies, err := r.bodies("T", 0)
	require.NoError(t, err)
	require.Equal(t, slices.Repeat([]string{strings.Repeat("x", 7000)}, 40), bodies)
	return r.Status().Term
}

func TestASnapshotGoesOnWhereItBroke(t *testing.T) {
	r, fs := original(t, vfs.NewMem()), vfs.NewCrashableMem()
	breaks := 0
	for ; receive(copyOn(fs), io.LimitReader(r.rest(t, fs), 2*smallSegment)) != nil; breaks++ {
		require.Less(t, breaks, 6)
		fs = fs.CrashClone(vfs.CrashCloneCfg{})
	}
	require.Greater(t, breaks, 1)
	requireCopy(t, fs)
	require.ErrorIs(t, r.WriteSnapshot(t.Context(), io.Discard, commitlog.Span{To: r.Applied() + 1}), raftlog.ErrBehind)
}

func TestDamageIsNotCopied(t *testing.T) {
	sound := original(t, vfs.NewMem())
	for _, at := range []struct{ segment, offset int }{{0, 30_000}, {2, 2}, {2, 4}, {2, 39}, {4, 2}, {4, 20_000}} {
		disk, fs := vfs.NewMem(), vfs.NewMem()
		damaged := original(t, disk)
		f, err := disk.OpenReadWrite(damaged.Log().Segments()[at.segment].Path, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{0xf0}, int64(at.offset))
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.ErrorAs(t, receive(copyOn(fs), damaged.rest(t, fs)), new(*commitlog.CorruptError), "%v", at)
		require.NoError(t, receive(copyOn(fs), sound.rest(t, fs)), "another replica has the rest")
		requireCopy(t, fs)
	}
}

func TestAReplicaKeepsItsTermWheneverThePowerFailsInASnapshot(t *testing.T) {
	r, mem := original(t, vfs.NewMem()), vfs.NewCrashableMem()
	require.NoError(t, receive(copyOn(mem), r.rest(t, mem)))
	require.NoError(t, raftlog.Seed{Term: 9, Members: r.Status().Members}.Plant(mem, "shard/raft", "none", 2, false))
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	rng := rand.New(rand.NewPCG(1, 2))
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !strings.Contains(op.Path, "views") {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * rng.IntN(3), RNG: rng}))
		}
		return nil
	}))
	require.NoError(t, shard.Discard(copyOn(fs)))
	require.NoError(t, receive(copyOn(fs), r.rest(t, fs)))
	for _, fs := range append(crashes, mem) {
		if shard.Discarded(copyOn(fs)) {
			require.NoError(t, receive(copyOn(fs), r.rest(t, fs)))
		}
		require.EqualValues(t, 9, requireCopy(t, fs))
	}
}
