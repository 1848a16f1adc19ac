package torture

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPairIsMissedUntilARunReachesIt(t *testing.T) {
	faults := []Fault{{Name: "crash"}}
	total, reached := NewTotal(), map[string]int{}
	for _, name := range total.Missed(faults) {
		reached[name] = 1
	}
	delete(reached, "FIFO")
	delete(reached, "crash + takeover")
	total.Add(Report{Reached: reached}, time.Second)
	require.Equal(t, []string{"FIFO", "crash + takeover"}, total.Missed(faults))
	require.Equal(t, [][]string{{"crash", "takeover"}}, total.MissedPairs(faults))

	total.Add(Report{Reached: map[string]int{"crash + takeover": 1}}, time.Second)
	require.Equal(t, []string{"FIFO"}, total.Missed(faults))
	require.Empty(t, total.MissedPairs(faults))
}
