package commitlog

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

const (
	textSegment = 4*blockBytes + pageBytes // its last block is short
	textEntries = 1000
)

func textOptions(fs vfs.FS) Options {
	return Options{FS: fs, Dir: "log", SegmentBytes: textSegment, RingBytes: 64 << 10, Alone: true}
}

// text is a payload that shrinks to about a third.
func text(index int) []byte {
	return fmt.Appendf(nil, "%-1000x", payload(uint64(index), 296))
}

// textLog fills three segments and a part of a fourth, and returns where the payloads are.
func textLog(t testing.TB, fs vfs.FS) (l *Log, at []message.Position) {
	l, _ = open(t, textOptions(fs))
	for i := range textEntries {
		buf, pos, err := l.Reserve(1000)
		require.NoError(t, err)
		copy(buf[HeaderSize:], text(i))
		l.Seal(buf, Header{Kind: KindMessages, Count: 1, Term: 1, Index: uint64(i + 1), Time: int64(1000 + i)})
		require.NoError(t, l.Write())
		at = append(at, pos+HeaderSize)
	}
	require.NoError(t, l.Sync())
	return l, at
}

func unpaced(int) error { return nil }

// mixedLog has the first and the third segment compressed.
func mixedLog(t testing.TB, fs vfs.FS) (l *Log, at []message.Position) {
	l, at = textLog(t, fs)
	require.NoError(t, errors.Join(l.Compress(0, unpaced), l.Compress(2*textSegment, unpaced)))
	return l, at
}

func requireTexts(t *testing.T, fs vfs.FS, n int) {
	t.Helper()
	l, frames, _, err := tryOpen(textOptions(fs), 0)
	require.NoError(t, err)
	require.NoError(t, l.Close())
	require.Len(t, frames, n)
	for i, f := range frames {
		require.Equal(t, text(i), f.Payload)
	}
}

var firstCompressed = "log/" + segmentName(0) + compressedSuffix

func editFile(t testing.TB, fs vfs.FS, name string, edit func([]byte) []byte) {
	f, err := fs.Open(name)
	require.NoError(t, err)
	b, err := io.ReadAll(f)
	require.NoError(t, errors.Join(err, f.Close()))
	f, err = fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	_, err = f.WriteAt(edit(b), 0)
	require.NoError(t, errors.Join(err, f.Close()))
}

func TestCompressedSegmentsReadLikePlainOnes(t *testing.T) {
	fs := vfs.NewMem()
	l, at := textLog(t, fs)
	settle(l)
	plain, before := contents(t, fs)[segmentName(0)], l.DiskBytes()
	for _, s := range l.Segments() {
		require.NoError(t, l.Compress(s.Start, unpaced))
	}
	segments := l.Segments()
	require.Less(t, segments[0].DiskBytes, segments[0].Size/2)
	require.Equal(t, firstCompressed, segments[0].Path)
	require.Equal(t, segments[3].Size, segments[3].DiskBytes, "the newest stays plain")
	require.Equal(t, before-l.SavedBytes(), l.DiskBytes())

	require.False(t, l.Resident(at[0], 1000), "a hot read expands nothing")
	require.EqualValues(t, blockBytes, fetchOne(l, at[0], 1000, 0))
	require.True(t, l.Resident(at[0], 1000))
	for i, pos := range at {
		b, err := l.Read(nil, pos, 1000)
		require.NoError(t, err)
		require.Equal(t, text(i), b)
	}
	require.Empty(t, checked(t, l))
	report, err := Verify("log", fs, nil)
	require.NoError(t, err)
	require.Equal(t, []any{0, textEntries}, []any{report.Count, report.Frames[KindMessages]})

	standard, err := zstd.NewReader(strings.NewReader(contents(t, fs)[segmentName(0)+compressedSuffix]))
	require.NoError(t, err)
	defer standard.Close()
	expanded, err := io.ReadAll(standard)
	require.NoError(t, err)
	require.Equal(t, strings.TrimRight(plain, "\x00"), strings.TrimRight(string(expanded), "\x00"), "zstd's own tools give the plain segment")

	require.NoError(t, l.Close())
	requireTexts(t, fs, textEntries)
	l, _ = open(t, textOptions(fs))
	n, err := l.Drop(2 * textSegment)
	require.NoError(t, err)
	require.Equal(t, 2, n)
	require.NotContains(t, contents(t, fs), segmentName(0)+compressedSuffix)
}

func TestASegmentThatDoesNotShrinkStays(t *testing.T) {
	fs := vfs.NewMem()
	l, _ := filled(t, fs, false)
	require.ErrorIs(t, l.Compress(0, unpaced), ErrIncompressible)
	require.Contains(t, contents(t, fs), segmentName(0))
	require.NotContains(t, contents(t, fs), compressingName)
}

// Each step of compressing a segment and expanding it again fails once, and is once the last before a power cut.
func TestNoErrorOrPowerCutDuringAConversionLosesAnEntry(t *testing.T) {
	for step, reached := int64(1), true; reached; step++ {
		mem := vfs.NewCrashableMem()
		var left atomic.Int64
		var cut *vfs.MemFS
		l, at := textLog(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsRead || left.Load() <= 0 || left.Add(-1) > 0 {
				return nil
			}
			cut = mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(uint64(step), 0))})
			return syscall.ENOSPC
		})))
		settle(l)
		left.Store(step)
		if err := l.Compress(0, unpaced); err == nil {
			_ = l.restore(t.Context(), at[0], text(0), FromMemory)
		}
		reached = left.Swap(0) == 0
		b, err := l.Read(nil, at[100], 1000)
		require.NoError(t, err, "step %d", step)
		require.Equal(t, text(100), b)
		require.NoError(t, l.Close())
		requireTexts(t, mem, textEntries)
		if reached {
			requireTexts(t, cut, textEntries)
			require.Len(t, contents(t, cut), len(contents(t, mem)), "leftovers are removed")
		}
	}
}

func TestDamageToACompressedSegmentCostsAtMostItsBlocks(t *testing.T) {
	for name, c := range map[string]struct {
		edit func([]byte) []byte
		lost bool
	}{
		"one byte":     {edit: func(b []byte) []byte { b[30_000] ^= 0x5a; return b }},
		"first header": {edit: func(b []byte) []byte { b[1] ^= 1; return b }},
		"table":        {edit: func(b []byte) []byte { clear(b[len(b)-6*offsetBytes:]); return b }},
		"longer file":  {edit: func(b []byte) []byte { return append(b, "rest"...) }},
		"page":         {edit: func(b []byte) []byte { clear(b[30_000:][:pageBytes]); return b }, lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			l, at := mixedLog(t, fs)
			whole := contents(t, fs)
			editFile(t, fs, firstCompressed, c.edit)
			lost := 0
			for i, pos := range at {
				if b, err := l.Read(nil, pos, 1000); err != nil {
					require.ErrorIs(t, err, ErrRepairing)
					lost++
				} else {
					require.Equal(t, text(i), b)
				}
			}
			found := checked(t, l)
			if !c.lost {
				require.Zero(t, lost+len(found))
				require.True(t, name == "table" || name == "longer file" || whole[segmentName(0)+compressedSuffix] == contents(t, fs)[segmentName(0)+compressedSuffix], "it is put back")
				return
			}
			require.InDelta(t, blockBytes/1056, lost, 2)
			require.Len(t, found, 1)
			require.Equal(t, firstCompressed, found[0].File)
			require.NoError(t, l.Close())

			gaps, err := FindGaps("log", fs)
			require.NoError(t, err)
			require.Len(t, gaps, 1)
			require.NoError(t, CloseGaps("log", fs, gaps))
			_, frames := open(t, textOptions(fs))
			require.Len(t, frames, textEntries)
			require.Equal(t, text(200), frames[200].Payload)
			require.NotContains(t, contents(t, fs), segmentName(0)+compressedSuffix, "the repair has expanded it")
		})
	}
}

func TestTruncationReachesIntoACompressedSegment(t *testing.T) {
	fs := vfs.NewMem()
	l, at := mixedLog(t, fs)
	require.NoError(t, l.Truncate(at[100]-HeaderSize))
	require.NoError(t, l.Close())
	requireTexts(t, fs, 100)
}

func TestACopyCompressesWhatItsSourceHasCompressed(t *testing.T) {
	l, _ := mixedLog(t, vfs.NewMem())
	fs := vfs.NewMem()
	for _, end := range []message.Position{2*textSegment + 10*1056, l.Tail()} { // the first attempt breaks off
		m := Importer{FS: fs, Dir: "log", SegmentBytes: textSegment}
		has, err := m.Resume()
		require.NoError(t, err)
		var stream bytes.Buffer
		_, err = l.Export(gob.NewEncoder(&stream), has.To, end)
		require.NoError(t, errors.Join(err, m.Import(gob.NewDecoder(&stream)), m.Close()))
	}
	files, _, err := listFiles(fs, "log")
	require.NoError(t, err)
	require.Equal(t, []bool{true, false, true, false}, []bool{files[0].compressed, files[1].compressed, files[2].compressed, files[3].compressed})
	requireTexts(t, fs, textEntries)
}

func FuzzCompressedSegment(f *testing.F) {
	fs := vfs.NewMem()
	mixedLog(f, fs)
	f.Add([]byte(contents(f, fs)[segmentName(0)+compressedSuffix]))
	f.Fuzz(func(t *testing.T, stored []byte) {
		fs := vfs.NewMem()
		file, err := fs.Create("s"+compressedSuffix, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = file.Write(bytes.Clone(stored))
		require.NoError(t, errors.Join(err, file.Close()))
		c, err := openCompressed(fs, "s", textSegment, nil)
		require.NoError(t, err)
		n, err := c.ReadAt(make([]byte, textSegment), 0)
		require.NoError(t, errors.Join(err, c.Close()))
		require.Equal(t, textSegment, n)
	})
}
