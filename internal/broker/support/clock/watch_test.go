package clock

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStepThatWasNotStoredIsRepeatedOnlyByTheSameLeader(t *testing.T) {
	for _, keepsLead := range []bool{true, false} {
		c := New(nil, nil)
		w, leads, steps := c.Watch(), true, 0
		poll := func(now int64) error {
			return w.StoreStep(now, func() bool { return leads }, func(by int64) error {
				require.GreaterOrEqual(t, by, int64(60_000))
				steps, leads = steps+1, keepsLead
				return io.ErrClosedPipe
			})
		}
		require.NoError(t, poll(100_000))
		c.Set()
		require.Equal(t, keepsLead, poll(40_000) != nil)
		leads = true
		require.Equal(t, keepsLead, poll(40_000) != nil)
		require.Equal(t, map[bool]int{true: 2, false: 1}[keepsLead], steps)
	}
}
