// Package sim runs whole clusters on a simulated network, disk and clock. Start it with test/sim/run; see README.md.
package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestASelectDoesNotGoByTheAddressesOfItsTimers(t *testing.T) {
	enter(t, nil, nil)
	firstWins := func(swapped bool) (results []bool) {
		synctest.Test(t, func(*testing.T) {
			first, second := time.NewTimer(time.Second), time.NewTimer(time.Second)
			if swapped {
				first, second = second, first
			}
			for range 32 {
				select {
				case <-first.C:
					results = append(results, true)
				case <-second.C:
					results = append(results, false)
				}
				first.Reset(time.Second)
				second.Reset(time.Second)
			}
		})
		return results
	}
	require.Equal(t, firstWins(false), firstWins(true))
}
