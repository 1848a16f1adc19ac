package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// settleEmpty is settle for a held group.
func (r *rig) settleEmpty(members ...*consumer) {
	for _, c := range members {
		require.NoError(r.t, <-c.joins)
		assignment, err := c.sync()
		require.NoError(r.t, err)
		require.Equal(r.t, string(emptyAssignment), assignment)
	}
	for _, c := range members {
		require.NoError(r.t, r.Heartbeat(c.ref))
	}
}

func TestTheMembersOfAHeldGroupHaveNoPartitions(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.pair(r.consumer(""), r.consumer("static"))
		r.paused.Store(true)
		require.Equal(t, code.RebalanceInProgress, r.Heartbeat(b.ref))
		require.NoError(t, r.commit(a.ref), "a member commits before it gives up its partitions")
		r.settleEmpty(a.join(t.Context()), b.join(t.Context()))
		require.NoError(t, r.commit(a.ref), "a cooperative member commits afterwards")

		restarted := r.consumer("static").join(t.Context())
		r.settleEmpty(restarted)

		r.paused.Store(false)
		require.Equal(t, code.RebalanceInProgress, r.Heartbeat(a.ref))
		r.settle(a.join(t.Context()), restarted.join(t.Context()))
		require.NoError(t, r.Heartbeat(a.ref))
	})
}

func TestAHoldBeginsAndEndsAcrossAChangeOfCoordinator(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a := r.consumer("").join(t.Context())
		r.settle(a)
		r.paused.Store(true)
		r.restart()
		require.Equal(t, code.RebalanceInProgress, r.Heartbeat(a.ref))
		r.settleEmpty(a.join(t.Context()))

		r.paused.Store(false)
		r.restart()
		require.Equal(t, code.UnknownMemberID, r.Heartbeat(a.ref), "the member would keep its empty assignment")
		r.settle(r.consumer("").join(t.Context()))
	})
}

func TestTheMembersOfAnotherAssignorWaitUntilTheHoldEnds(t *testing.T) {
	play(t, func(t *testing.T, r *rig) {
		a, b := r.pair(r.consumer("", "stream"), r.consumer("static", "stream"))
		r.paused.Store(true)
		require.Equal(t, code.RebalanceInProgress, r.Heartbeat(a.ref))
		a.join(t.Context())
		b.join(t.Context())
		require.Equal(t, []error{code.UnknownMemberID, code.UnknownMemberID}, []error{<-a.joins, <-b.joins}, "they would go on reading")

		a = r.consumer("", "stream").join(t.Context())
		<-time.After(3 * rebalanceTime)
		synctest.Wait()
		require.Empty(t, a.joins)
		require.Len(t, r.Describe("g").Members, 1)

		r.paused.Store(false)
		r.settle(a)
	})
}
