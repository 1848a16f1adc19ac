package commitlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// alone is small for a log without other replicas.
func alone(fs vfs.FS) Options {
	o := small(fs, false)
	o.Alone = true
	return o
}

// asyncGroups writes a log under durability async, which is synced now and then, and returns where its entries are. count is what frames say of records.
func asyncGroups(t *testing.T, o Options, n int, count uint32) (all []sealed) {
	l, _, _, err := tryOpen(o, 0)
	require.NoError(t, err)
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		e := sealed{term: 1, index: uint64(i + 1), size: rng.IntN(3000)}
		var buf []byte
		buf, e.pos, err = l.Reserve(e.size)
		require.NoError(t, err)
		copy(buf[HeaderSize:], payload(e.index, e.size))
		l.Seal(buf, Header{Kind: KindMessages, Count: count, Term: 1, Index: e.index, Time: int64(e.index), Flags: FlagAsync})
		all = append(all, e)
		require.NoError(t, l.Write())
		if rng.IntN(5) == 0 {
			require.NoError(t, l.Sync())
		}
	}
	require.NoError(t, l.Sync())
	require.NoError(t, l.Close())
	return all
}

func TestWithAsyncDamageCostsTheEntriesThatItIsIn(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 6))
			fs := vfs.NewCrashableMem()
			o := alone(fs)
			all := asyncGroups(t, o, 120, 0)
			i := 1 + rng.IntN(len(all)-2)
			k := min(len(all)-2, i+rng.IntN(1+60*int(seed%2)))
			from := all[i].pos + message.Position(rng.IntN(HeaderSize-8))
			to := max(from+8, all[k].pos+message.Position(rng.IntN(HeaderSize+all[k].size)))
			scribble(t, fs, from, to, rng)
			start := message.Position(0)
			if seed%3 == 0 {
				start = all[i].pos // the checkpoint ends where the damage begins
			}
			if seed%3 == 1 {
				start = all[i/2].pos
			}
			var lines bytes.Buffer
			o.Log = slog.New(slog.NewTextHandler(&lines, nil))
			recovering := true
			o.FS = errorfs.Wrap(fs, beforeWrites(func() { // the power goes while recovery closes the gap
				if !recovering || rng.IntN(4) != 0 {
					return
				}
				o := alone(fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}))
				l, frames, _, err := tryOpen(o, start)
				require.NoError(t, err)
				requireBridged(t, all[first(all, start):], frames, from, to)
				require.NoError(t, l.Close())
			}))
			l, frames, r, err := tryOpen(o, start)
			recovering = false
			require.NoError(t, err)
			rest := all[first(all, start):]
			requireBridged(t, rest, frames, from, to)
			require.False(t, r.Torn)
			require.Len(t, r.Gaps, 1)
			g := r.Gaps[0]
			require.Equal(t, all[i].pos, g.From)
			require.EqualValues(t, k+1-i, g.Missing())
			require.EqualValues(t, i, g.Before.Index)
			require.EqualValues(t, k+2, g.After.Index)
			require.Contains(t, lines.String(), "metaq log verify")
			next := uint64(len(all) + 1)
			add(t, l, 2, next, 100)
			require.NoError(t, l.Write())
			require.NoError(t, l.Sync())
			require.NoError(t, l.Iterate(start, func(Frame) error { return nil }))
			require.NoError(t, l.Close())
			o = alone(fs.CrashClone(vfs.CrashCloneCfg{}))
			l, frames, r, err = tryOpen(o, 0)
			require.NoError(t, err)
			require.Empty(t, r.Gaps, "it is closed for good")
			require.Equal(t, next, frames[len(frames)-1].Index)
			requireBridged(t, all, frames[:len(all)], from, to)
			require.NoError(t, l.Close())
		})
	}
}

// first is the number of the entry at a position.
func first(all []sealed, pos message.Position) int {
	return slices.IndexFunc(all, func(e sealed) bool { return e.pos >= pos })
}

func TestASingleWrongByteIsPutBack(t *testing.T) {
	for _, async := range []bool{true, false} {
		fs := vfs.NewMem()
		o := alone(fs)
		var all []sealed
		if async {
			all = asyncGroups(t, o, 50, 0)
		} else {
			l, _, _, err := tryOpen(o, 0)
			require.NoError(t, err)
			for i := uint64(1); i <= 9; i++ { // one write group, the newest: nothing proves that it had been synced
				buf, pos, err := l.Reserve(500)
				require.NoError(t, err)
				copy(buf[HeaderSize:], payload(i, 500))
				l.Seal(buf, Header{Kind: KindMessages, Term: 1, Index: i, Group: uint32(pos)})
				all = append(all, sealed{index: i, pos: pos, size: 500})
			}
			require.NoError(t, l.Write())
			require.NoError(t, l.Sync())
			require.NoError(t, l.Close())
		}
		rng := rand.New(rand.NewPCG(3, 4))
		for _, e := range all {
			flip(t, fs, e.pos+message.Position(rng.IntN(HeaderSize+e.size)), byte(1+rng.IntN(255)))
		}
		l, frames, r, err := tryOpen(o, 0)
		require.NoError(t, err)
		require.Len(t, frames, len(all))
		check(t, frames, 1)
		require.Len(t, r.Gaps, len(all))
		require.False(t, r.Torn)
		for _, g := range r.Gaps {
			require.True(t, g.Mended, g.String())
			require.Zero(t, g.Missing())
		}
		require.NoError(t, l.Close())
		report, err := Verify("log", fs, nil)
		require.NoError(t, err)
		require.Empty(t, report.Problems)
	}
}

func TestWithSyncDamageIsLeftToTheOperator(t *testing.T) {
	fs := vfs.NewMem()
	o := alone(fs)
	all, _ := groups(t, o, 20)
	flip(t, fs, all[4].pos+5, 1)
	before := contents(t, fs)
	_, _, _, err := tryOpen(o, 0)
	var damage *CorruptError
	require.ErrorAs(t, err, &damage)
	require.ErrorContains(t, err, "nothing was changed")
	require.ErrorContains(t, err, "metaq log repair log")
	require.Equal(t, before, contents(t, fs))
	gaps, err := FindGaps("log", fs)
	require.NoError(t, err)
	require.NoError(t, CloseGaps("log", fs, gaps))
	_, frames := open(t, o)
	require.Len(t, frames, len(all))
}

func TestOneReplicaOfSeveralDoesNotBridge(t *testing.T) {
	fs := vfs.NewMem()
	all := asyncGroups(t, small(fs, false), 50, 1)
	flip(t, fs, all[20].pos+70, 1)
	l, frames, r, err := tryOpen(small(fs, false), 0)
	require.NoError(t, err)
	require.Len(t, frames, 20, "the others have the rest")
	require.True(t, r.Torn)
	require.NoError(t, l.Close())
}
