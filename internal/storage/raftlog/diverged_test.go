package raftlog

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

func TestALearnerThatHasAppliedLostEntriesConfirmsNothing(t *testing.T) {
	const lost = 5
	for _, written := range []int{0, lost - 1, 2 * lost} { // the new log ends before, with and behind the learner's
		t.Run(fmt.Sprint(written), func(t *testing.T) {
			c := (&group{t: t, founders: []uint64{1, 2, 3}, async: true}).found()
			c.add()
			c.change([]uint64{1, 2, 3}, []uint64{4})
			c.write(c.nodes[0], lost, 10)
			c.requireAgreement()
			voters, learner := c.nodes[:3], c.nodes[3]
			for i := range voters {
				require.NoError(t, c.cutPower(i, nil))
			}
			c.run(100, voters)
			c.write(leader(voters), written, 10)

			c.drops = func(m Message) bool { return m.To() == 4 && m.raft.GetType() == raftpb.MsgApp }
			c.run(5, c.nodes)
			require.Zero(t, leader(voters).Confirmed()[4], "after heartbeats")
			c.drops = nil
			c.run(5, c.nodes)
			require.Zero(t, leader(voters).Confirmed()[4])
			for _, n := range c.nodes {
				require.Equal(t, n == learner, n.Status().Diverged)
			}
		})
	}
}
