package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
)

func TestAWindowGrowsWithTheWorkThatIsDone(t *testing.T) {
	now, request := time.Now(), &popping.Request{Max: popping.MaxPop}
	var w window
	// fill takes messages until the window is full, after so many of those that wait were settled.
	fill := func(settled int) (taken int) {
		for {
			n := w.allowance(now, request, defaultPrefetch, func([]popping.Receipt) int { return settled - 1 })
			settled = 0
			if n == 0 {
				return taken
			}
			w.add(now, "last", make([]popping.Receipt, n))
			taken += int(n)
		}
	}
	require.Equal(t, defaultPrefetch, fill(0))
	require.EqualValues(t, popping.MaxPop, w.allowance(now, &popping.Request{Max: popping.MaxPop, Attempt: []byte("last")}, defaultPrefetch, nil), "a lost answer")

	for range 5 { // a fast member
		now = now.Add(10 * time.Millisecond)
		fill(len(w.waiting))
	}
	require.Greater(t, len(w.waiting), 1000)

	for range 2000 { // it becomes slow
		now = now.Add(time.Second)
		fill(1)
	}
	require.InDelta(t, defaultPrefetch, len(w.waiting), 4)

	now = now.Add(probeTime)
	require.Equal(t, 1, fill(0), "its messages may have been lost")
}
