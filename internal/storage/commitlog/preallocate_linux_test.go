//go:build !portable

package commitlog

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/pagecache"
)

// usage is the disk space of the files in a directory.
func usage(t *testing.T, dir string) (n int64) {
	t.Helper()
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range files {
		info, err := f.Info()
		require.NoError(t, err)
		n += pagecache.DiskBytes(info)
	}
	return n
}

// awaitSteps returns when the background has no allocation left to do.
func awaitSteps(l *Log) {
	settle(l)
	for p, due := l.ahead, true; due; runtime.Gosched() {
		p.mu.Lock()
		due = p.dueForStep() != nil
		p.mu.Unlock()
	}
}

func TestLogStartsSmallAndGrows(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	require.Less(t, usage(t, o.Dir), int64(InitialBytes+allocationUnit))
	for i := uint64(1); i <= 40; i++ {
		add(t, l, 1, i, 1<<20)
		require.NoError(t, l.Write())
		awaitSteps(l)
		require.NoError(t, l.Sync())
		ahead := l.DiskBytes() - int64(l.Tail())
		require.GreaterOrEqual(t, ahead, min(int64(l.Tail()), prewriteAhead), "writes do not wait for an allocation")
		require.LessOrEqual(t, ahead, int64(maxAllocatedAhead+allocationUnit))
	}
	allocated := l.DiskBytes()
	require.NoError(t, l.Close())
	require.Less(t, usage(t, o.Dir), allocated+allocationUnit)

	o.SegmentBytes = 1 << 20
	l, frames := open(t, o)
	require.Len(t, frames, 40)
	check(t, frames, 1)
	require.EqualValues(t, 1<<30, l.SegmentBytes(), "the length of the file tells the segment size, also to older releases")
	require.Less(t, usage(t, o.Dir), allocated+allocationUnit, "a restart allocates nothing")
}

func TestAStepWaitsForALongSyncAndOutlastsTheNext(t *testing.T) {
	l, _ := open(t, Options{Dir: t.TempDir()})
	index := uint64(0)
	grow := func(mebibytes int) (ahead int64) {
		for range mebibytes {
			index++
			add(t, l, 1, index, 1<<20)
			require.NoError(t, l.Write())
			awaitSteps(l)
		}
		return l.DiskBytes() - int64(l.Tail())
	}
	ahead, allocated := grow(70), l.DiskBytes()
	require.Greater(t, ahead, int64(maxAllocatedAhead), "nothing is synced yet")
	l.syncing.Store(true)
	grow(int((ahead - InitialBytes) >> 20))
	require.Equal(t, allocated, l.DiskBytes())
	ahead = grow(InitialBytes >> 20)
	require.Greater(t, ahead, int64(InitialBytes), "writes do not wait for an allocation")
	require.LessOrEqual(t, ahead, int64(maxAllocatedAheadOfSyncs+allocationUnit))
}

// limitedDisk reports the free space that a disk of a given size would have with only the log on it.
type limitedDisk struct {
	vfs.FS
	t    *testing.T
	size atomic.Int64
}

func (d *limitedDisk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(max(0, d.size.Load()-usage(d.t, dir)))}, nil
}

func TestLogUsesASmallDiskToItsEndAndKeepsItsReserve(t *testing.T) {
	const size, entry, reserve = 30 << 20, 256 << 10, 1 << 20
	disk := &limitedDisk{FS: vfs.Default, t: t}
	disk.size.Store(size)
	o := Options{FS: disk, Dir: t.TempDir(), Prewrite: true}
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	index := uint64(1)
	for ; l.EnsureSpace(entry+reserve) == nil; index++ {
		add(t, l, 1, index, entry-HeaderSize)
		require.NoError(t, l.Write())
		require.LessOrEqual(t, usage(t, o.Dir), int64(size))
	}
	require.Greater(t, int64(l.Tail()), int64(size-reserve-2*allocationUnit))
	require.NoError(t, l.Close())

	l, frames := open(t, o)
	require.Len(t, frames, int(index-1))
	require.ErrorIs(t, l.EnsureSpace(entry+reserve), ErrFull)
	require.NoError(t, l.EnsureSpace(reserve), "the reserve outlasts a restart on a full disk")
	disk.size.Add(2 * allocationUnit)
	require.NoError(t, l.EnsureSpace(entry+reserve))
}

func TestStepsAreSmallOnANearlyFullDisk(t *testing.T) {
	const size = 96 << 20
	disk := &limitedDisk{FS: vfs.Default, t: t}
	disk.size.Store(size)
	o := Options{FS: disk, Dir: t.TempDir(), Prewrite: true, SegmentBytes: 8 << 20}
	l, _ := open(t, o)
	for index := uint64(1); l.Tail() < size/2; index++ {
		require.NoError(t, l.EnsureSpace(256<<10))
		add(t, l, 1, index, 256<<10-HeaderSize)
		require.NoError(t, l.Write())
		awaitSteps(l)
		require.LessOrEqual(t, usage(t, o.Dir)-int64(l.Tail()), int64(2*size/stepsInFreeSpace+allocationUnit), "one step in each of two segments")
	}
}

func TestRoomForAFrameThatBeginsTheNextSegment(t *testing.T) {
	l, _ := open(t, Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 16 << 20})
	add(t, l, 1, 1, 6<<20)
	require.NoError(t, l.Write())
	require.NoError(t, l.EnsureSpace(12<<20))
	next, err := l.ahead.ensureNext()
	require.NoError(t, err)
	require.GreaterOrEqual(t, next.allocated.Load(), int64(12<<20))
}

func TestInterruptedCutDoesNotFillTheSegment(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	add(t, l, 1, 1, 1000)
	second := add(t, l, 1, 2, 1000)
	require.NoError(t, l.Write())
	require.NoError(t, l.Sync())
	require.NoError(t, l.Close())
	note := binary.BigEndian.AppendUint64([]byte(cutMagic), uint64(second))
	note = binary.BigEndian.AppendUint32(note, crc32.Checksum(note, castagnoli))
	require.NoError(t, os.WriteFile(filepath.Join(o.Dir, cutName), note, 0o600))

	_, frames := open(t, o)
	require.Len(t, frames, 1)
	require.Less(t, usage(t, o.Dir), int64(InitialBytes+2*allocationUnit))
	report, err := Verify(o.Dir, nil, nil)
	require.NoError(t, err)
	require.Zero(t, report.Behind)
	require.EqualValues(t, 1, report.LastIndex)
}
