//go:build !portable

package daemon

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAQuietSchedulerLeavesTheProgramItsProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	stop := QuietScheduler()
	require.Equal(t, 2, runtime.GOMAXPROCS(0))
	for range 10 {
		runtime.GC() // needs every processor
	}
	stop()
	require.Equal(t, 1, runtime.GOMAXPROCS(0))
}
