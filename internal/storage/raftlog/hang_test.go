package raftlog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALeaderOutlastsASlowSync(t *testing.T) {
	c := newTrio(t)
	c.propose(c.nodes[0], 0)
	c.inSync = func() {
		c.run(17, c.nodes) // longer than an election timeout
		for _, n := range c.nodes {
			require.EqualValues(t, 1, n.Status().Leader)
			require.Equal(t, c.nodes[0].st.last(), n.st.last(), "it sends while it syncs")
		}
	}
	c.requireAgreement()
	require.True(t, c.nodes[0].Leading())
	require.EqualValues(t, 1, c.nodes[0].Term())
}

func TestAFollowerAnswersHeartbeatsButConfirmsNothingDuringASync(t *testing.T) {
	c := newTrio(t)
	last := c.write(c.nodes[0], 1, 0)
	c.inSync = func() {
		c.run(18, c.nodes[:2])
		require.True(t, c.nodes[0].Leading())
		require.True(t, c.nodes[0].healthy(2))
		require.Less(t, c.nodes[0].st.applied, last)
	}
	c.run(1, c.nodes[:2])
	require.Equal(t, last, c.nodes[0].st.applied)
}

func TestALeaderWhoseSyncHangsIsReplaced(t *testing.T) {
	c := newTrio(t)
	c.propose(c.nodes[0], 0)
	c.inSync = func() {
		c.run(21, c.nodes)
		require.NotNil(t, leader(c.nodes[1:]), "nobody waits for a further timeout")
		c.run(500, c.nodes)
	}
	require.NoError(t, c.nodes[0].Pump())
	require.False(t, c.nodes[0].Leading(), "its own clock has told it")
	c.requireAgreement()
}

func TestATickMayEndALeadershipRightAfterAProposal(t *testing.T) {
	c := newTrio(t)
	c.propose(c.nodes[0], 0)
	for range 20 {
		c.nodes[0].Tick()
	}
	require.NoError(t, c.nodes[0].Pump())
	require.False(t, c.nodes[0].Leading())
	c.requireAgreement()
}

func TestAFollowerThatWasCutOffDisturbsNobody(t *testing.T) {
	c := newTrio(t)
	c.run(100, c.nodes[:2])
	require.NoError(t, c.nodes[2].Campaign())
	c.requireAgreement()
	require.EqualValues(t, 1, c.nodes[2].Term())
}

func TestALeaderThatIsCutOffStepsDownAndLosesItsTail(t *testing.T) {
	c := newTrio(t)
	last := c.write(c.nodes[0], 150, 8<<10) // into the next segment
	c.run(21, c.nodes[1:])
	require.False(t, c.nodes[0].Leading())
	require.NotNil(t, leader(c.nodes[1:]))
	c.requireAgreement()
	require.NoError(t, c.cutPower(0, nil))
	require.Less(t, c.nodes[0].st.last(), last)
	c.requireAgreement()
}
