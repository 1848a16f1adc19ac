// Package sim runs whole clusters on a simulated network, disk and clock. Start it with test/sim/run; see README.md.
package sim

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The runtime is deterministic only on one processor and without background collections, so each order of the timers gets a process.
func TestASelectDoesNotGoByTheAddressesOfItsTimers(t *testing.T) {
	enter(t, func(w *world) { w.idle, w.size = true, 0 }, (*world).raceTimers)
	inOrder, swapped := spawnProgram(t, os.Args[0], t.Name(), 1, "")(), spawnProgram(t, os.Args[0], t.Name(), 1, "swapped")()
	require.Empty(t, append(inOrder.Violations, swapped.Violations...))
	require.Len(t, inOrder.Effects, 2, "each case wins sometimes")
	require.Equal(t, inOrder.Digest, swapped.Digest)
}

// raceTimers adds to the digest which of two timers that are due together wins a select.
func (w *world) raceTimers() {
	first, second := time.NewTimer(time.Millisecond), time.NewTimer(time.Millisecond)
	if *with == "swapped" {
		first, second = second, first
	}
	for range 64 {
		winner := "first"
		select {
		case <-first.C:
		case <-second.C:
			winner = "second"
		}
		w.Effects[winner]++
		fmt.Fprintln(w.digest, winner)
		first.Reset(time.Millisecond)
		second.Reset(time.Millisecond)
	}
}
