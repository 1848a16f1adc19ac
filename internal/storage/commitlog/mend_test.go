package commitlog

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func anyFrame(Frame) bool { return true }

func TestOneWrongByteIsPutBackWhereverItIs(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	for _, n := range []int{0, 1, 9, 300, 70_000} {
		b := make([]byte, HeaderSize+n)
		copy(b[HeaderSize:], payload(9, n))
		h := Header{Kind: KindMessages, Count: 1, Term: 2, Index: 9, Position: 4711, Time: 5, Size: len(b)}
		h.put(b)
		whole := bytes.Clone(b)
		for i := range 400 {
			at := i
			if i >= HeaderSize {
				at = rng.IntN(len(b))
			}
			b[at] ^= byte(1 + rng.IntN(255))
			found, ok := mend(b, 4711, anyFrame)
			require.True(t, ok, "byte %d of %d", at, len(b))
			require.Equal(t, at, found)
			require.True(t, bytes.Equal(whole, b))
		}
	}
}

func TestWhatIsNotOneWrongByteStaysAsItIs(t *testing.T) {
	b := make([]byte, HeaderSize+1000)
	copy(b[HeaderSize:], payload(9, 1000))
	h := Header{Kind: KindMessages, Count: 1, Term: 2, Index: 9, Position: 4711, Size: len(b)}
	h.put(b)
	change := func(name string, pos message.Position, sound func(Frame) bool, f func(b []byte)) {
		t.Run(name, func(t *testing.T) {
			damaged := bytes.Clone(b)
			f(damaged)
			before := bytes.Clone(damaged)
			_, ok := mend(damaged, pos, sound)
			require.False(t, ok)
			require.Equal(t, before, damaged)
		})
	}
	change("two bytes", 4711, anyFrame, func(b []byte) { b[100] ^= 1; b[900] ^= 1 })
	change("a sector of zeros", 4711, anyFrame, func(b []byte) { clear(b[400:912]) })
	change("another place", 4712, anyFrame, func(b []byte) { b[100] ^= 1 })
	change("not what was in it", 4711, func(Frame) bool { return false }, func(b []byte) { b[100] ^= 1 })
	change("nothing is wrong", 4711, anyFrame, func([]byte) {})
}
