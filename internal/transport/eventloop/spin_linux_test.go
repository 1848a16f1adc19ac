//go:build !portable

package eventloop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyOneBriskClientIsPolledFor(t *testing.T) {
	const waits, short, long = 10_000, spinTime / 2, 2 * spinTime
	spins := func(clients int, asleep, spinning time.Duration) (n int) {
		var s spinner
		for i := range waits {
			took := asleep
			if s.spins() {
				took, n = spinning, n+1
			}
			s.observe([]Event{{Token: uint64(i % clients)}}, took)
		}
		return n
	}
	require.Equal(t, waits-minStreak, spins(1, short, short))
	require.Zero(t, spins(1, long, long), "a client that takes its time")
	require.Zero(t, spins(2, short, short), "several clients")
	require.Less(t, spins(1, short, long), waits/500, "a client that needs our processor")
}

func TestASpinningWaitIsWoken(t *testing.T) {
	p, err := NewPoll()
	require.NoError(t, err)
	defer p.Close()
	p.spinner.streak = minStreak
	p.Wake()
	events, err := p.Wait(-1)
	require.NoError(t, err)
	require.Empty(t, events)
}
