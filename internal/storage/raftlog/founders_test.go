package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

// emptyTrio has had no election yet.
func emptyTrio(t *testing.T, change func(*Options)) *group {
	c := &group{t: t, founders: []uint64{1, 2, 3}}
	for i := range c.founders {
		c.disks[i], c.nodes = vfs.NewCrashableMem(), append(c.nodes, nil)
		require.NoError(t, c.open(i, change))
	}
	return c
}

func TestFoundersNeedOnlyAMajority(t *testing.T) {
	for _, founder := range []bool{false, true} {
		c := emptyTrio(t, func(o *Options) { o.Founder = founder })
		c.run(100, c.nodes[:2])
		require.Equal(t, founder, leader(c.nodes) != nil)
		c.requireAgreement()
	}
}

func TestAFirstLeaderThatCommitsNothingLeavesNoLoss(t *testing.T) {
	c := emptyTrio(t, nil)
	c.drops = func(m Message) bool {
		return m.raft.GetType() == raftpb.MsgAppResp || m.raft.GetType() == raftpb.MsgHeartbeatResp
	}
	require.NoError(t, c.nodes[0].Campaign())
	c.run(2, c.nodes)
	require.EqualValues(t, 1, c.nodes[1].st.last())
	c.run(100, nil)
	c.drops = nil
	c.requireAgreement()
	require.Greater(t, c.nodes[0].Term(), uint64(1))
	require.Empty(t, c.recordedLosses(leader(c.nodes)))
}

func TestAShardThatBeginsAnewRecordsTheLoss(t *testing.T) {
	for _, refounded := range []bool{false, true} {
		c := emptyTrio(t, func(o *Options) { o.Founder, o.Refounded = true, refounded })
		c.requireAgreement()
		first := leader(c.nodes)
		require.Equal(t, refounded, first.Status().Loss != Loss{})
		require.Zero(t, first.Status().Loss.Written(first.opts.Log))
	}
}

func TestAReusedNameIsNoLossForAnyVoter(t *testing.T) {
	c := emptyTrio(t, func(o *Options) { o.Founder, o.NameReused = true, true })
	c.requireAgreement()
	for _, n := range c.nodes {
		require.Len(t, c.recordedLosses(n), 1)
		require.Zero(t, n.Status().Loss)
	}
}

func TestAnElectionBeforeTheFirstFollowersHaveCaughtUpLeavesNoLoss(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		c := emptyTrio(t, nil)
		c.drops = func(m Message) bool { return m.ends.id != 0 }
		require.NoError(t, c.nodes[0].Campaign())
		c.run(3, c.nodes)
		for i := 1; i < len(c.nodes); i++ {
			require.EqualValues(t, 1, c.nodes[i].st.applied)
			require.True(t, c.nodes[i].Status().InDoubt)
			if restarted { // nobody knows what it had before
				require.NoError(t, c.cutPower(i, nil))
			}
		}
		c.run(100, nil)
		c.drops = nil
		c.requireAgreement()
		require.Greater(t, c.nodes[0].Term(), uint64(1))
		require.Equal(t, restarted, c.recordedLosses(leader(c.nodes)) != nil)
	}
}
