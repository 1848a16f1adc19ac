package fetch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/internal/group"
)

func TestPullsAreSmallerOnlyWhileManyQueuesHaveABacklog(t *testing.T) {
	f := &Fetcher[int]{Total: 1 << 30}
	var queues []*Queue[int]
	for range fewBacklogs + 1 {
		queues = append(queues, f.Queue(t.Context(), group.Queue{}, nil, nil))
	}
	first, last := queues[0], queues[fewBacklogs]
	answer := func(q *Queue[int], messages int) { q.add(&Batch[int]{Messages: make([]int, messages)}) }
	asked := func() int { return int(nextPull[int]{Queue: first}.part().Max) }

	for _, q := range queues {
		require.Equal(t, maxPull, asked())
		answer(q, maxPull)
	}
	require.Equal(t, maxPull/2, asked())
	answer(last, 1)
	require.Equal(t, maxPull, asked(), "a queue has caught up")
	answer(last, maxPull/2)
	require.Equal(t, maxPull/2, asked())
	last.Stop()
	answer(last, maxPull)
	require.Equal(t, maxPull, asked(), "a queue was lost")
}
