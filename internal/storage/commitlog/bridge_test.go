package commitlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// scribble overwrites [from, to) of a log with bytes that are no frames.
func scribble(t testing.TB, fs vfs.FS, from, to message.Position, rng *rand.Rand) {
	const size = 64 << 10
	for from < to {
		end := min(to, (from/size+1)*size)
		b := make([]byte, end-from)
		for i := range b {
			b[i] = byte(rng.IntN(256))
		}
		f, err := fs.OpenReadWrite("log/"+segmentName(from/size*size), vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		_, err = f.WriteAt(b, int64(from%size))
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		require.NoError(t, f.Close())
		from = end
	}
}

// requireBridged checks that entries which do not lie in [from, to) are whole and where they were, and that empty ones stand for the others.
func requireBridged(t *testing.T, all []sealed, frames []Frame, from, to message.Position) {
	require.Len(t, frames, len(all))
	for i, f := range frames {
		e := all[i]
		require.Equal(t, e.index, f.Index)
		if end := e.pos + message.Position(HeaderSize+e.size); e.pos >= to || end <= from {
			require.Equal(t, e.pos, f.Position)
			require.Equal(t, KindMessages, f.Kind)
			requireSame(t, payload(e.index, e.size), f.Payload)
			continue
		}
		require.Equal(t, KindEmpty, f.Kind, "entry %d", e.index)
		require.NotZero(t, f.Flags&FlagLost)
	}
}

func TestGapsAreClosedAndEverythingElseStays(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 5))
			fs := vfs.NewCrashableMem()
			o := small(fs, false)
			all, last := groups(t, o, 60)
			synced := slices.IndexFunc(all, func(e sealed) bool { return e.pos >= last })
			i := rng.IntN(synced)
			k := min(synced-1, i+rng.IntN(1+60*int(seed%2)))
			from := all[i].pos + message.Position(rng.IntN(HeaderSize))
			to := max(from+1, all[k].pos+message.Position(rng.IntN(HeaderSize+all[k].size)))
			scribble(t, fs, from, to, rng)
			_, _, _, err := tryOpen(o, 0)
			require.Error(t, err)
			gaps, err := FindGaps("log", fs)
			require.NoError(t, err)
			require.Len(t, gaps, 1)
			require.Equal(t, all[k+1].pos, gaps[0].To)
			require.EqualValues(t, k+1-i, gaps[0].Missing())
			require.Contains(t, gaps[0].String(), fmt.Sprintf("from entry %d on", i+1))

			broken := errorfs.Wrap(fs, beforeWrites(func() { // the power goes while it is closed
				if rng.IntN(8) != 0 {
					return
				}
				left := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
				again, err := FindGaps("log", left)
				require.NoError(t, err)
				require.NoError(t, CloseGaps("log", left, again))
				o := o
				o.FS = left
				_, frames := open(t, o)
				requireBridged(t, all, frames, from, to)
			}))
			require.NoError(t, CloseGaps("log", broken, gaps))
			_, frames := open(t, o)
			requireBridged(t, all, frames, from, to)
			gaps, err = FindGaps("log", fs)
			require.NoError(t, err)
			require.Empty(t, gaps)
			report, err := Verify("log", fs, nil)
			require.NoError(t, err)
			require.Empty(t, report.Problems)
		})
	}
}

func TestAMissingSegmentIsAGap(t *testing.T) {
	fs := vfs.NewMem()
	o := small(fs, false)
	all, _ := groups(t, o, 100)
	require.NoError(t, fs.Remove("log/"+segmentName(64<<10)))
	_, _, _, err := tryOpen(o, 0)
	require.Error(t, err)
	gaps, err := FindGaps("log", fs)
	require.NoError(t, err)
	require.Len(t, gaps, 1)
	require.EqualValues(t, 64<<10, gaps[0].From)
	require.NoError(t, CloseGaps("log", fs, gaps))
	_, frames := open(t, o)
	requireBridged(t, all, frames, 64<<10, 128<<10)
}

func TestADamagedPadCostsNothing(t *testing.T) {
	fs := vfs.NewMem()
	o := small(fs, false)
	all, _ := groups(t, o, 60)
	i := slices.IndexFunc(all, func(e sealed) bool { return e.pos >= 64<<10 })
	pad := all[i-1].pos + message.Position(HeaderSize+all[i-1].size)
	require.Greater(t, int(all[i].pos-pad), HeaderSize)
	flip(t, fs, pad+7, 3)
	flip(t, fs, pad+20, 3)
	gaps, err := FindGaps("log", fs)
	require.NoError(t, err)
	require.Len(t, gaps, 1)
	require.Zero(t, gaps[0].Missing())
	require.Contains(t, gaps[0].String(), "nothing is missing")
	require.NoError(t, CloseGaps("log", fs, gaps))
	_, frames := open(t, o)
	require.Len(t, frames, len(all))
	check(t, frames, 1)
}

func TestWhatDoesNotFitIsNoGap(t *testing.T) {
	fs := vfs.NewMem()
	all, _ := groups(t, small(fs, false), 3)
	last := all[len(all)-1]
	end := last.pos + message.Position(HeaderSize+last.size)
	forge(t, fs, Header{Kind: KindMessages, Term: 1, Index: last.index + 4, Position: end + 2*HeaderSize}, func([]byte) {}) // three entries in the room of two
	_, err := FindGaps("log", fs)
	var damage *CorruptError
	require.ErrorAs(t, err, &damage)
	require.Equal(t, end, damage.Position)
}
