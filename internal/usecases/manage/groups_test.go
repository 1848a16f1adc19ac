package manage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShortListOfQueuesKeepsWhatHangs(t *testing.T) {
	stuck, longest := Progress{Topic: "quiet", Lag: 1, InFlight: 1, LagMillis: 60_000}, Progress{Topic: "flooded", Lag: 9000}
	var g Group
	for i := range int32(maxQueues) {
		g.Queues = append(g.Queues, Progress{Topic: "busy", Queue: i, Lag: 50, InFlight: 32, LagMillis: 100},
			Progress{Topic: "abandoned", Queue: i, Lag: 2, LagMillis: 3_600_000})
	}
	g.Queues = append(g.Queues, stuck, longest)
	for range 2 { // in its shard, and with those of the others
		g.shorten()
		require.Contains(t, g.Queues, stuck)
		require.Contains(t, g.Queues, longest)
		require.Equal(t, maxQueues+2, g.QueuesOmitted)
	}
}
