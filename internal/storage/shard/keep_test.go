package shard_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// precious sends a message and others behind it, which fill a few segments. It returns where the record is.
func precious(t *testing.T, r *replica, others int) entry.Location {
	t.Helper()
	r.command(t, putTopic("T", 1))
	b := &shard.Batch{}
	require.True(t, r.add(b, "T", 0, "precious"))
	require.NoError(t, r.submit(b).Err)
	for range others {
		rest := &shard.Batch{}
		require.True(t, r.add(rest, "T", 0, strings.Repeat("x", 1000)))
		require.NoError(t, r.submit(rest).Err)
	}
	require.Greater(t, len(r.Log().Segments()), 2)
	return entry.Location{Position: b.Position(0), Size: b.Msgs[0].Size}
}

func popOf(at entry.Location) *entry.Pop {
	return &entry.Pop{Group: "G", Topic: "T", Time: 1, Invisible: 1 << 40, Items: []entry.Popped{{From: -1, Next: 1, Bits: 1, Places: entry.AppendLocation(nil, entry.Location{}, at)}}}
}

func giveUp(t *testing.T, r *replica) {
	t.Helper()
	r.command(t, &entry.DropLog{Before: r.Log().Segments()[2].Start, Reason: "test"})
}

// still says whether a record can be read, wherever it is.
func still(r *replica, at entry.Location) error {
	b, err := r.Log().Read(nil, at.Position, int(at.Size))
	if err != nil {
		b, err = r.ReadKept(nil, at.Position)
	}
	if err == nil && !bytes.Contains(b, []byte("precious")) {
		err = fmt.Errorf("there is %q", b)
	}
	return err
}

// Retention copies records by the last checkpoint, which still has the lease.
func TestARecordThatWasAcknowledgedBeforeRetentionIsNotKept(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("ordered: %v, restart: %v", ordered, restart), func(t *testing.T) {
				set := setup{segment: 64 << 10, fs: vfs.NewMem()}
				r := mustOpen(t, set)
				at := precious(t, r, 200)
				pop := popOf(at)
				pop.Order = ordered
				r.command(t, pop)
				r.CheckpointNow()
				if restart {
					require.NoError(t, r.Close())
					r = mustOpen(t, set)
				}
				r.command(t, &entry.AckPops{Group: "G", Topic: "T", Items: []entry.Acked{{Time: 1, Bits: 1}}})
				giveUp(t, r)
				r.CheckpointNow()
				require.Positive(t, r.Log().Start())
				_, err := r.ReadKept(nil, at.Position)
				require.Error(t, err)
				require.NoError(t, r.Close())
			})
		}
	}
}

// TestPoppedRecordOutlivesItsSegment pops a message before and after retention's word, with the last checkpoint before either, and cuts the power at each
// step from then on.
func TestPoppedRecordOutlivesItsSegment(t *testing.T) {
	for _, before := range []bool{true, false} {
		t.Run(fmt.Sprintf("popped first: %v", before), func(t *testing.T) {
			mem := vfs.NewCrashableMem()
			var mu sync.Mutex // the engine writes in the background too
			var left []*vfs.MemFS
			var watched atomic.Bool
			set := setup{segment: 64 << 10, fs: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if watched.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpLock {
					mu.Lock()
					defer mu.Unlock()
					left = append(left, mem.CrashClone(vfs.CrashCloneCfg{}))
				}
				return nil
			}))}
			r := mustOpen(t, set)
			at := precious(t, r, 200)
			r.CheckpointNow()
			if before {
				r.command(t, popOf(at))
				giveUp(t, r)
			} else {
				giveUp(t, r)
				r.command(t, popOf(at))
			}
			require.Equal(t, 1, r.pops.Out([]byte("G"), []byte("T"), 0))
			watched.Store(true)
			r.CheckpointNow()
			watched.Store(false)
			mu.Lock()
			cuts := left
			mu.Unlock()
			require.Positive(t, r.Log().Start())
			require.NoError(t, still(r, at))
			require.NoError(t, r.failed)
			require.NoError(t, r.Close())
			require.Greater(t, len(cuts), 5)
			for i, fs := range cuts {
				r := mustOpen(t, setup{segment: 64 << 10, fs: fs})
				require.Equal(t, 1, r.pops.Out([]byte("G"), []byte("T"), 0), "cut %d", i)
				require.NoError(t, still(r, at), "cut %d", i)
				require.NoError(t, r.Close())
			}
		})
	}
}

func TestRecordThatCannotBeReadKeepsItsSegment(t *testing.T) {
	mem := vfs.NewMem()
	var bad atomic.Bool
	set := setup{segment: 64 << 10, fs: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if bad.Load() && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, "00000000000000000000.log") {
			return syscall.EIO
		}
		return nil
	}))}
	r := mustOpen(t, set)
	at := precious(t, r, 1200) // so that it is not in memory any more
	r.command(t, popOf(at))
	giveUp(t, r)
	bad.Store(true)
	for range 2 {
		r.CheckpointNow()
		require.Zero(t, r.Log().Start())
		r.command(t, putTopic("U", 1)) // something for the next one
	}
	bad.Store(false)
	r.CheckpointNow()
	require.Positive(t, r.Log().Start())
	require.NoError(t, still(r, at))
	require.NoError(t, r.failed)
	require.NoError(t, r.Close())
}

func TestDamagedRecordIsGivenUpByName(t *testing.T) {
	mem := vfs.NewMem()
	set := setup{segment: 64 << 10, fs: mem}
	r := mustOpen(t, set)
	at := precious(t, r, 200)
	r.command(t, popOf(at))
	first := r.Log().Segments()[0].Path
	raw, err := r.Log().Read(nil, at.Position, int(at.Size))
	require.NoError(t, err)
	require.NoError(t, r.Close())
	f, err := mem.OpenReadWrite(first, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte("PRE"), int64(at.Position)+int64(bytes.Index(raw, []byte("precious"))))
	require.NoError(t, err)
	require.NoError(t, f.Close())

	var said bytes.Buffer
	defer func(w io.Writer) { logTo = w }(logTo)
	logTo = &said
	r = mustOpen(t, set)
	giveUp(t, r)
	r.CheckpointNow()
	require.Positive(t, r.Log().Start(), "one damaged record holds up nothing")
	_, err = r.ReadKept(nil, at.Position)
	require.Error(t, err)
	require.Regexp(t, `damaged on the disk, and lost.* topic=T queue=0 offset=0 position=`+fmt.Sprint(int64(at.Position)), said.String())
	require.NoError(t, errors.Join(r.failed, r.Close()))
}

// The first segment goes at once. The second stays until the next checkpoint knows the pop, and its record is kept only then.
func TestARecordThatIsKeptLateIsInTheSecondCopy(t *testing.T) {
	set := setup{segment: 64 << 10, fs: vfs.NewMem()}
	r := mustOpen(t, set)
	precious(t, r, 200)
	at := precious(t, r, 200)
	r.CheckpointNow()
	segments := r.Log().Segments()
	r.command(t, &entry.DropLog{Before: segments[len(segments)-1].Start, Reason: "test"})
	r.command(t, popOf(at))
	r.CheckpointNow()
	require.Greater(t, r.Log().Start(), at.Position)
	require.NoError(t, r.Close())
	require.NoError(t, set.fs.RemoveAll("shard/views"))
	r = mustOpen(t, set)
	require.NoError(t, still(r, at))
	require.NoError(t, r.Close())
}
