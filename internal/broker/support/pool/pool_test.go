package pool

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// All goroutines of the pool wait for a disk that hangs; who only asks something is served all the same. What reads the disk stays within its number.
func TestWhoWaitsForTheDiskDoesNotFillThePool(t *testing.T) {
	p := New(2, 100)
	hangs, asked := make(chan struct{}), make(chan struct{}, 100)
	for range 10 {
		require.True(t, p.Go(func() { <-hangs }, true))
	}
	require.True(t, p.Go(func() { asked <- struct{}{} }, true))
	select {
	case <-asked:
	case <-time.After(time.Minute):
		require.FailNow(t, "it waits behind the others")
	}
	close(hangs)
	p.Close()
}
