package fetch

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConsumersShareOneBlockWhileLargeAnswersArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var first, second headroom
		first.observe(minLargeBytes - 1)
		require.Nil(t, first.block.Load())
		first.observe(minLargeBytes)
		second.observe(minLargeBytes)
		first.observe(0)
		require.True(t, first.block.Load() != nil && first.block.Load() == second.block.Load())
		<-time.After(2 * headroomTime)
		first.observe(0)
		second.observe(0)
		runtime.GC()
		require.Nil(t, sharedBlock.Value())
	})
}
