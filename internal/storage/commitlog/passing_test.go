package commitlog

import (
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// denied is a disk on which some operations fail while it is set to.
type denied struct {
	on    atomic.Bool
	err   error
	kinds []errorfs.OpKind
	opens bool // files for writing fail to open
}

func (d *denied) String() string { return "(denied)" }

func (d *denied) MaybeError(op errorfs.Op) error {
	if d.on.Load() && slices.Contains(d.kinds, op.Kind) {
		return &fs.PathError{Op: "open", Path: op.Path, Err: d.err}
	}
	return nil
}

// wrap puts it in front of a disk.
func (d *denied) wrap(disk vfs.FS) vfs.FS { return &deniedDisk{errorfs.Wrap(disk, d), d} }

// deniedDisk tells files that are opened for writing from others, which errorfs does not.
type deniedDisk struct {
	vfs.FS
	state *denied
}

func (d *deniedDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	if d.state.on.Load() && d.state.opens {
		return nil, &fs.PathError{Op: "open", Path: name, Err: d.state.err}
	}
	return d.FS.OpenReadWrite(name, c, o...)
}

// states are what a disk may be in for a while.
func states() map[string]*denied {
	opening := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpOpen, errorfs.OpOpenDir, errorfs.OpList}
	writing := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWriteAt, errorfs.OpFileWrite, errorfs.OpFilePreallocate, errorfs.OpRemove}
	return map[string]*denied{
		"no descriptors":        {err: syscall.EMFILE, kinds: opening, opens: true},
		"no descriptors at all": {err: syscall.ENFILE, kinds: opening, opens: true},
		"read-only":             {err: syscall.EROFS, kinds: writing, opens: true},
		"no inodes":             {err: syscall.ENOSPC, kinds: []errorfs.OpKind{errorfs.OpCreate}},
		"quota":                 {err: syscall.EDQUOT, kinds: []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFilePreallocate, errorfs.OpFileWriteAt}},
	}
}

func TestADiskThatTakesNoWritesForAWhileLosesNothing(t *testing.T) {
	for name, disk := range states() {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			l, _, _, err := tryOpen(small(disk.wrap(mem), false), 0)
			require.NoError(t, err)
			refused := 0
			for i := uint64(1); i <= 60; i++ {
				disk.on.Store(i%3 != 0 || refused == 0) // in the pauses, the next segment may be made ahead
				add(t, l, 1, i, 7000)
				if err := l.Write(); err != nil {
					require.ErrorIs(t, err, ErrFull)
					require.ErrorIs(t, err, disk.err, "the text names the cause")
					refused++
					disk.on.Store(false)
					require.NoError(t, l.Write(), "what waited is written when that has passed")
				}
				if i == 30 {
					require.NoError(t, l.Sync())
					disk.on.Store(true)
					if n, err := l.Drop(message.Position(70 << 10)); err != nil {
						require.ErrorIs(t, err, disk.err)
						require.Zero(t, n)
					}
				}
			}
			require.Positive(t, refused)
			require.NoError(t, l.Err())
			require.NoError(t, l.Sync())
			start := l.Start()
			require.NoError(t, l.Close())
			l, frames, _, err := tryOpen(small(mem, false), start)
			require.NoError(t, err)
			require.NoError(t, l.Close())
			require.EqualValues(t, 60, frames[len(frames)-1].Index)
			check(t, frames, frames[0].Index)
		})
	}
}

func TestAnInterruptedSyncIsRepeated(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var syncs atomic.Int64
	l, _, _, err := tryOpen(small(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && syncs.Add(1)%2 == 1 {
			return syscall.EINTR
		}
		return nil
	})), false), 0)
	require.NoError(t, err)
	for i := uint64(1); i <= 30; i++ {
		add(t, l, 1, i, 7000)
		require.NoError(t, l.Write())
		require.NoError(t, l.Sync())
	}
	afterPowerCut := mem.CrashClone(vfs.CrashCloneCfg{})
	require.NoError(t, l.Close())
	require.GreaterOrEqual(t, syncs.Load(), int64(60))
	l, frames, _, err := tryOpen(small(afterPowerCut, false), 0)
	require.NoError(t, err)
	require.Len(t, frames, 30)
	require.NoError(t, l.Close())
}

func TestALogOpensOnADiskThatTakesNoWrites(t *testing.T) {
	for _, err := range []error{syscall.EROFS, syscall.EMFILE, syscall.ENOSPC} {
		for _, damaged := range []bool{false, true} {
			t.Run(fmt.Sprint(err, ", damaged ", damaged), func(t *testing.T) {
				mem := vfs.NewMem()
				all := asyncGroups(t, alone(mem), 60, 1)
				if damaged {
					flip(t, mem, all[50].pos+HeaderSize+1, 3)
				}
				disk := &denied{err: err, kinds: states()["read-only"].kinds, opens: true}
				disk.on.Store(true)
				l, frames, r, e := tryOpen(alone(disk.wrap(mem)), 0)
				require.NoError(t, e)
				require.Len(t, frames, len(all))
				for _, entry := range all { // it can be read
					f, err := l.FrameAt(entry.pos)
					if damaged && entry.index == 51 {
						require.Equal(t, KindEmpty, f.Kind, "%v", err)
						continue
					}
					require.NoError(t, err)
					requireSame(t, payload(entry.index, entry.size), f.Payload)
				}
				_, _, e = l.Reserve(100)
				require.ErrorIs(t, e, ErrFull)
				require.ErrorIs(t, e, err)
				require.ErrorIs(t, l.EnsureSpace(100), ErrFull)
				require.NoError(t, l.Write())
				require.NoError(t, l.Sync())
				require.LessOrEqual(t, l.Synced(), r.Tail)
				require.NoError(t, l.Err())
				disk.on.Store(false)
				require.NoError(t, l.EnsureSpace(100))
				add(t, l, 2, uint64(len(all)+1), 100)
				require.NoError(t, l.Write())
				require.NoError(t, l.Sync())
				require.Equal(t, l.Tail(), l.Synced())
				require.NoError(t, l.Close())
				_, frames = open(t, alone(mem))
				require.Len(t, frames, len(all)+1)
				report, e := Verify("log", mem, nil)
				require.NoError(t, e)
				require.Empty(t, report.Problems)
			})
		}
	}
}

// A failed sync leaves the note of a cut, and often a file system that is read-only.
func TestACutWaitsForAReadOnlyFileSystem(t *testing.T) {
	mem := vfs.NewMem()
	all := asyncGroups(t, alone(mem), 60, 1)
	l, _ := open(t, alone(mem))
	require.NoError(t, l.recordCut(all[20].pos))
	require.NoError(t, l.Close())
	disk := states()["read-only"]
	disk.kinds = append(disk.kinds, errorfs.OpLock)
	disk.on.Store(true)
	l, frames := open(t, alone(disk.wrap(mem)))
	require.Len(t, frames, 20)
	require.ErrorIs(t, l.EnsureSpace(100), ErrFull)
	disk.on.Store(false)
	add(t, l, 2, 21, 100)
	require.NoError(t, l.Write())
	_, err := Open(alone(mem))
	require.ErrorContains(t, err, "another process", "it has the lock now")
	require.NoError(t, l.Close())
	_, frames = open(t, alone(mem))
	require.Len(t, frames, 21)
}
