package commitlog

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestMarkedPartsAreTheUnionOfWhatWasMarked(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for range 200 {
		l := &Log{}
		var marked [100]bool
		for range 1 + rng.IntN(8) {
			from := rng.IntN(90)
			to := from + 1 + rng.IntN(9)
			l.MarkDamaged(Span{message.Position(from), message.Position(to)})
			for i := from; i < to; i++ {
				marked[i] = true
			}
		}
		for from := range marked {
			for n := 1; from+n <= len(marked); n++ {
				want := false
				for _, m := range marked[from : from+n] {
					want = want || m
				}
				require.Equal(t, want, l.IsDamaged(message.Position(from), n), "[%d, %d) of %v", from, from+n, l.Damaged())
			}
		}
		for i, s := range l.Damaged()[1:] {
			require.Less(t, l.Damaged()[i].To, s.From)
		}
	}
}

func TestDamagedPartsAreNotReadAndTheirNeighboursAre(t *testing.T) {
	eachRing(t, func(t *testing.T, plain bool) {
		for name, marked := range map[string]int{"in the ring": 190, "on the disk": 20} {
			t.Run(name, func(t *testing.T) {
				l, _ := open(t, small(vfs.NewMem(), plain))
				var at []message.Position
				for i := range 200 {
					at = append(at, add(t, l, 1, uint64(i+1), 1000))
					require.NoError(t, l.Write())
				}
				bad := at[marked]
				l.MarkDamaged(Span{bad, bad + HeaderSize + 1000})
				_, err := l.Read(nil, bad+500, 10)
				require.ErrorIs(t, err, ErrDamaged)
				_, ok := gather(l, nil, 3, func(i int) (message.Position, int) { return at[marked-1+i], 100 })
				require.False(t, ok)
				for _, i := range []int{marked - 1, marked + 1} {
					b, err := l.Read(nil, at[i]+HeaderSize, 1000)
					require.NoError(t, err)
					require.Equal(t, payload(uint64(i+1), 1000), b)
					skip := firstClassic(b)
					b, ok := gather(l, nil, 1, func(int) (message.Position, int) { return at[i] + HeaderSize + message.Position(skip), 1000 - skip })
					require.True(t, ok)
					require.Equal(t, payload(uint64(i+1), 1000)[skip:], b)
				}
			})
		}
	})
}
