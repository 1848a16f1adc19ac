package commitlog

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// checked runs a check and returns what it found.
func checked(t *testing.T, l *Log) (found []Damage) {
	require.NoError(t, l.Check(t.Context(), Checker{Sound: anyFrame, Found: func(d Damage) []Span {
		found = append(found, d)
		return []Span{d.Span}
	}}))
	return found
}

// filled is a log of 200 entries of 1000 bytes, of which the ring has the newest 60 or so.
func filled(t *testing.T, fs vfs.FS, plain bool) (l *Log, at []message.Position) {
	l, _ = open(t, small(fs, plain))
	for i := range 200 {
		at = append(at, add(t, l, 1, uint64(i+1), 1000))
		require.NoError(t, l.Write())
	}
	require.NoError(t, l.Sync())
	return l, at
}

func TestTheCheckFindsWhatTheDiskHasDamaged(t *testing.T) {
	eachRing(t, func(t *testing.T, plain bool) {
		fs := vfs.NewMem()
		l, at := filled(t, fs, plain)
		require.Empty(t, checked(t, l))
		flip(t, fs, at[20]+100, 0xff)
		flip(t, fs, at[20]+300, 0xff)
		flip(t, fs, at[70]+5, 1)
		flip(t, fs, at[70]+700, 1)
		found := checked(t, l)
		require.Len(t, found, 2)
		for i, n := range []int{20, 70} {
			require.Equal(t, Span{at[n], at[n] + 1000 + HeaderSize}, found[i].Span)
			require.Equal(t, l.pathOf(at[n]), found[i].File)
			require.Len(t, found[i].Bytes, 1000+HeaderSize)
			_, err := l.Read(nil, at[n]+HeaderSize, 1000)
			require.ErrorIs(t, err, ErrDamaged)
			for _, k := range []int{n - 1, n + 1} {
				b, err := l.Read(nil, at[k]+HeaderSize, 1000)
				require.NoError(t, err)
				require.Equal(t, payload(uint64(k+1), 1000), b)
			}
		}
		require.EqualValues(t, 2*(1000+HeaderSize), l.DamagedBytes())

		flip(t, fs, at[20]+100, 0xff) // one of two bytes is right again, so the other one is known
		flip(t, fs, at[70]+5, 1)
		require.Empty(t, checked(t, l))
		require.Empty(t, l.Damaged())
	})
}

func TestTheCheckPutsBackWhatIsKnown(t *testing.T) {
	eachRing(t, func(t *testing.T, plain bool) {
		fs := vfs.NewMem()
		l, at := filled(t, fs, plain)
		before := contents(t, fs)
		flip(t, fs, at[20]+100, 0x5a)
		for i := range message.Position(600) { // the ring has this one
			flip(t, fs, at[190]+30+i, 0xff)
		}
		require.Empty(t, checked(t, l))
		require.Empty(t, l.Damaged())
		require.Equal(t, before, contents(t, fs))
	})
}

func TestEntriesThatWereLostEarlierAreNotRead(t *testing.T) {
	fs := vfs.NewMem()
	o := small(fs, false)
	all, _ := groups(t, o, 60)
	e := all[20]
	flip(t, fs, e.pos+1, 0xff)
	flip(t, fs, e.pos+HeaderSize, 0xff)
	gaps, err := FindGaps("log", fs)
	require.NoError(t, err)
	require.NoError(t, CloseGaps("log", fs, gaps))
	l, _, _, err := tryOpen(o, all[30].pos)
	require.NoError(t, err)
	require.Empty(t, checked(t, l), "it was told when the gap was closed")
	require.True(t, l.IsDamaged(e.pos+HeaderSize, 1))
	require.NoError(t, l.Close())
}

// badPage is a page that a disk cannot read, for a while or for good.
type badPage struct {
	off  int64
	left atomic.Int64
}

func (b *badPage) String() string { return "(badPage)" }

func (b *badPage) MaybeError(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, segmentName(0)) && op.Offset <= b.off && b.left.Add(-1) >= 0 {
		return syscall.EIO
	}
	return nil
}

func TestAPageThatCannotBeReadCostsWhatIsInIt(t *testing.T) {
	mem := vfs.NewMem()
	_, at := filled(t, mem, false)
	for name, times := range map[string]int64{"for a moment": 1, "for good": 1 << 40} {
		t.Run(name, func(t *testing.T) {
			b := make([]byte, 3*pageBytes)
			bad := &badPage{off: 0}
			bad.left.Store(times)
			var unreadable []int64
			p := &RetryingFS{FS: errorfs.Wrap(mem, bad), Unreadable: func(_ string, off int64, err error) {
				require.ErrorIs(t, err, syscall.EIO)
				unreadable = append(unreadable, off)
			}}
			f, err := p.Open("log/" + segmentName(0))
			require.NoError(t, err)
			n, err := f.ReadAt(b, 0)
			require.NoError(t, err)
			require.Equal(t, len(b), n)
			require.NoError(t, f.Close())
			first := make([]byte, pageBytes)
			if times > 1 {
				require.Equal(t, []int64{0}, unreadable)
			} else {
				require.Empty(t, unreadable)
			}
			require.Equal(t, times > 1, bytes.Equal(first, b[:pageBytes]))
			k := 1 + pageBytes/(1000+HeaderSize) // the first entry behind the page
			require.Equal(t, payload(uint64(k+1), 1000), b[at[k]+HeaderSize:][:1000])
		})
	}
}

func TestACheckEndsWhenItIsTold(t *testing.T) {
	l, _ := filled(t, vfs.NewMem(), false)
	ctx, cancel := context.WithCancel(t.Context())
	read := 0
	err := l.Check(t.Context(), Checker{Sound: anyFrame, Pace: func(n int) error {
		if read += n; read > 100_000 {
			cancel()
		}
		return ctx.Err()
	}})
	require.ErrorIs(t, err, context.Canceled)
}
