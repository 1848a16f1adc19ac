package kv

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

// tables are the store's tables, by path.
func tables(t *testing.T, fs vfs.FS) (paths []string) {
	t.Helper()
	names, err := fs.List("views")
	require.NoError(t, err)
	for _, n := range names {
		if strings.HasSuffix(n, ".sst") {
			paths = append(paths, fs.PathJoin("views", n))
		}
	}
	slices.Sort(paths)
	return paths
}

func flip(t *testing.T, fs vfs.FS, path string, off int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	var b [1]byte
	_, err = f.ReadAt(b[:], off)
	require.NoError(t, err)
	b[0] ^= 0xff
	_, err = f.WriteAt(b[:], off)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

// two makes a store with a table of the store itself and one of views, and closes it.
func two(t *testing.T, fs vfs.FS) {
	t.Helper()
	s := open(t, fs)
	put(t, s, 1)
	require.NoError(t, s.Flush())
	b := s.NewBatch()
	for i := range 1000 {
		b.Set(fmt.Appendf(nil, "q%04d", i), []byte(strings.Repeat("v", 100)))
	}
	require.NoError(t, b.err)
	require.NoError(t, s.CommitKept(b, 0))
	require.NoError(t, s.Flush())
	require.NoError(t, s.Close())
}

func TestDamagedTableIsNamedAndTheNextOpenSaysIt(t *testing.T) {
	mem := vfs.NewMem()
	two(t, mem)
	paths := tables(t, mem)
	require.Len(t, paths, 2)
	flip(t, mem, paths[1], 1000)

	s := open(t, mem) // it does not read that part
	require.EqualValues(t, 1, s.Applied().Index)
	err := s.Scan([]byte("q"), []byte("r"), func(_, _ []byte) bool { return true })
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, paths[1])
	require.Equal(t, "1", value(t, s), "the rest can be read")
	require.ErrorIs(t, s.Flush(), ErrDamaged, "nothing is built on it")
	require.ErrorIs(t, s.Commit(s.NewBatch(), Applied{Index: 2}), ErrDamaged)
	require.NoError(t, s.Close())

	_, err = Open(mem, "views", nil)
	require.ErrorIs(t, err, ErrDamaged, "also if it would not read that part")
	require.ErrorContains(t, err, paths[1])
	require.NoError(t, mem.RemoveAll("views"))
	require.NoError(t, open(t, mem).Close())
}

func TestACompactionOfADamagedTableIsRepeatedWithPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		two(t, mem)
		flip(t, mem, tables(t, mem)[1], 1000)
		s := open(t, mem)
		for i := 0; s.Failure() == nil; i++ {
			require.Less(t, i, 40, "no compaction has read the table")
			b := s.NewBatch()
			b.Set([]byte("q0500"), nil)
			_, _ = s.Commit(b, Applied{Index: 2}), s.Flush() // the last one may fail
			synctest.Wait()                                  // it would not return beside a busy loop
		}
		require.ErrorIs(t, s.Failure(), ErrDamaged)
		require.NoError(t, s.Close())
	})
}

func TestDamageOfAnyFileIsNeverAPanic(t *testing.T) {
	whole := vfs.NewMem()
	two(t, whole)
	names, err := whole.List("views")
	require.NoError(t, err)
	damaged := 0
	for _, n := range names {
		info, err := whole.Stat("views/" + n)
		require.NoError(t, err)
		if info.IsDir() {
			continue
		}
		for off := int64(-1); off < info.Size(); off += max(1, info.Size()/40) { // -1: it is gone
			mem := vfs.NewMem()
			_, err := vfs.Clone(whole, mem, "views", "views")
			require.NoError(t, err)
			if off < 0 {
				require.NoError(t, mem.Remove("views/"+n))
			} else {
				flip(t, mem, "views/"+n, off)
			}
			s, err := Open(mem, "views", nil)
			if err == nil {
				err = s.Scan(nil, nil, func(_, _ []byte) bool { return true })
				require.NoError(t, s.Close())
			}
			if err != nil {
				require.ErrorIs(t, err, ErrDamaged, "%s at %d", n, off)
				damaged++
			}
		}
	}
	require.Greater(t, damaged, 40)
}

// resize gives a file another length; added bytes are zeros.
func resize(t *testing.T, fs vfs.FS, path string, size int64) {
	t.Helper()
	f, err := fs.Open(path)
	require.NoError(t, err)
	b := make([]byte, size)
	_, _ = f.ReadAt(b, 0) // it may be shorter
	require.NoError(t, f.Close())
	f, err = fs.Create(path, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.Write(b)
	require.NoError(t, errors.Join(err, f.Close()))
}

func TestFileOfAnotherLengthIsDamageOrHarmless(t *testing.T) {
	whole := vfs.NewMem()
	two(t, whole)
	names, err := whole.List("views")
	require.NoError(t, err)
	for _, n := range names {
		info, err := whole.Stat("views/" + n)
		require.NoError(t, err)
		if info.IsDir() || info.Size() == 0 {
			continue
		}
		for _, size := range []int64{0, 1, 20, info.Size() / 3, info.Size() / 2, info.Size() - 1, info.Size() + 100} {
			mem := vfs.NewMem()
			_, err := vfs.Clone(whole, mem, "views", "views")
			require.NoError(t, err)
			resize(t, mem, "views/"+n, size)
			verified := Verify(mem, "views")
			s, err := Open(mem, "views", nil)
			if err == nil {
				require.NoError(t, s.Close())
			}
			for _, err := range []error{verified, err} {
				if err != nil || strings.HasSuffix(n, ".sst") {
					require.ErrorIs(t, err, ErrDamaged, "%s with %d bytes", n, size)
				}
			}
		}
	}
}

func TestStoreThatIsInUseOrUnreadableIsNotDamaged(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(vfs.Default, dir, nil)
	require.NoError(t, err)
	_, err = Open(vfs.Default, dir, nil)
	require.Error(t, err)
	require.NotErrorIs(t, err, ErrDamaged)
	require.NoError(t, s.Close())

	mem := vfs.NewMem()
	two(t, mem)
	_, err = Open(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpStat && strings.HasSuffix(op.Path, ".sst") {
			return syscall.EACCES
		}
		return nil
	})), "views", nil)
	require.ErrorIs(t, err, syscall.EACCES)
	require.NotErrorIs(t, err, ErrDamaged)
}

func TestReadThatFailsForAMomentIsTriedAgain(t *testing.T) {
	for _, fail := range []struct {
		kind errorfs.OpKind
		err  error
	}{{errorfs.OpFileReadAt, syscall.EIO}, {errorfs.OpOpen, syscall.EMFILE}, {errorfs.OpGetDiskUsage, syscall.EIO}} {
		t.Run(fmt.Sprint(fail.kind), func(t *testing.T) {
			mem := vfs.NewMem()
			two(t, mem)
			var left atomic.Int64
			disk := errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == fail.kind && left.Add(-1) >= 0 {
					return fail.err
				}
				return nil
			})
			s := open(t, errorfs.Wrap(mem, disk))
			left.Store(1)
			n := 0
			require.NoError(t, s.Scan([]byte("q"), []byte("r"), func(_, _ []byte) bool { n++; return true }))
			require.Equal(t, 1000, n)
			for i := range 8 { // with removals of old files, after which the engine looks at the disk
				put(t, s, i)
				require.NoError(t, s.Flush())
			}
			require.NoError(t, s.Close())
		})
	}
}

func formatMarker(t *testing.T, fs vfs.FS) (name string) {
	t.Helper()
	names, err := fs.List("views")
	require.NoError(t, err)
	for _, n := range names {
		if strings.HasPrefix(n, "marker.format-version") {
			require.Empty(t, name, "there is one")
			name = n
		}
	}
	return name
}

func TestStoreKeepsItsFormat(t *testing.T) {
	mem := vfs.NewMem()
	require.NoError(t, open(t, mem).Close())
	require.True(t, strings.HasSuffix(formatMarker(t, mem), ".024"), "new stores have the format that all versions know: %s", formatMarker(t, mem))

	mem = vfs.NewMem()
	db, err := pebble.Open("views", &pebble.Options{FS: mem, FormatMajorVersion: pebble.FormatMinSupported, DisableWAL: true, Logger: quiet{}})
	require.NoError(t, err)
	require.NoError(t, db.Close())
	before := formatMarker(t, mem)
	s := open(t, mem)
	put(t, s, 1)
	require.NoError(t, s.Flush())
	require.NoError(t, s.Close())
	require.Equal(t, before, formatMarker(t, mem))
}

func TestStoreOfANewerProgramIsRefusedUntouched(t *testing.T) {
	mem := vfs.NewMem()
	require.NoError(t, open(t, mem).Close())
	require.NoError(t, mem.Rename("views/"+formatMarker(t, mem), "views/marker.format-version.000099.999"))
	before, err := mem.List("views")
	require.NoError(t, err)
	_, err = Open(mem, "views", nil)
	require.ErrorIs(t, err, ErrNewer)
	require.NotErrorIs(t, err, ErrDamaged, "it must not be thrown away")
	require.ErrorContains(t, err, "999")
	after, err := mem.List("views")
	require.NoError(t, err)
	require.ElementsMatch(t, before, after)
}
