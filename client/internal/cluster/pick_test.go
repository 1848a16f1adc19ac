package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProducersBeginWithDifferentQueuesOnACoarseClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queues = 8
		first := map[uint32]bool{}
		for range 64 {
			<-time.After(time.Millisecond)
			first[NewPicker(false).roundRobin.Load()%queues] = true
		}
		require.Len(t, first, queues)
	})
}
