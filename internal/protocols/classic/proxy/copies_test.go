package proxy

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopiesOfRequestsLastUntilTheyAreFreed(t *testing.T) {
	var c copies
	var alive []*pending
	want := map[*pending][]byte{}
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 200 {
		for i := range random.IntN(300) {
			frame := bytes.Repeat([]byte{byte(round), byte(i)}, []int{4, 200, maxSlabFrame / 2, maxSlabFrame}[random.IntN(1+round%4)])
			r := c.make(frame, random.IntN(10) > 0)
			require.Nil(t, want[r], "it is in use")
			alive, want[r] = append(alive, r), frame
		}
		alive = slices.DeleteFunc(alive, func(r *pending) bool {
			require.True(t, bytes.Equal(want[r], r.frame))
			if round%5 != 4 && random.IntN(20) == 0 {
				return false
			}
			delete(want, r)
			c.free(r)
			return true
		})
	}
	require.Nil(t, c.filling, "an idle connection keeps no slab")
}
