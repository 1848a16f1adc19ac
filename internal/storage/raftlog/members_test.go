package raftlog

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func (c *group) change(voters, learners []uint64) {
	c.t.Helper()
	require.NoError(c.t, leader(c.nodes).ChangeMembers(voters, learners))
	c.run(5, c.nodes) // less than an election timeout
	require.Equal(c.t, Members{Voters: voters, Learners: learners}, leader(c.nodes).Status().Members)
}

func TestANodeThatWasAloneGrowsToThree(t *testing.T) {
	c := &group{t: t, founders: []uint64{1}, nodes: []*Node{nil}, disks: [5]*vfs.MemFS{vfs.NewCrashableMem()}}
	alone := func(o *Options) { o.Send = nil }
	require.NoError(t, c.open(0, alone))
	require.NoError(t, c.nodes[0].Campaign())
	require.NoError(t, c.nodes[0].Pump())
	last := c.write(c.nodes[0], 20, 10)
	require.ErrorContains(t, c.nodes[0].ChangeMembers([]uint64{1}, []uint64{2}), "without a network")
	require.NoError(t, c.nodes[0].Close())
	files, err := c.disks[0].List("")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"log", "raft"}, files)
	require.ErrorContains(t, c.cutPower(0, func(o *Options) { o.Voters = []uint64{1, 2, 3} }), "sole founder")

	require.NoError(t, c.cutPower(0, nil))
	c.add()
	c.add()
	c.run(25, c.nodes)
	c.change([]uint64{1}, []uint64{2, 3})
	c.change([]uint64{1, 2, 3}, nil)
	c.run(50, c.nodes[1:])
	require.Greater(t, leader(c.nodes[1:]).st.applied, last)
	require.ErrorContains(t, c.cutPower(0, alone), "belongs to a cluster")
	require.ErrorContains(t, c.cutPower(0, func(o *Options) { o.ID = 2 }), "that of replica 1, not 2")
	require.NoError(t, c.cutPower(0, nil))
	require.Equal(t, []uint64{1, 2, 3}, c.nodes[0].Status().Voters)
	c.requireAgreement()
}

func TestLearnersMakeNoMajority(t *testing.T) {
	c := newTrio(t)
	c.change([]uint64{1, 3}, []uint64{2})
	require.ErrorIs(t, c.nodes[0].MoveLead(2), ErrNoSuccessor)
	last := c.write(c.nodes[0], 1, 10)
	c.run(100, c.nodes[:2])
	require.Equal(t, last, c.nodes[1].st.last())
	require.Less(t, c.nodes[0].st.applied, last)
	require.Nil(t, leader(c.nodes))
	c.requireAgreement()
}

func TestAChangeNeedsBothMajorities(t *testing.T) {
	c := newTrio(t)
	c.add()
	c.add()
	c.change([]uint64{1, 2, 3}, []uint64{4, 5})
	require.NoError(t, c.nodes[0].ChangeMembers([]uint64{1, 4, 5}, nil))
	for _, part := range [][]*Node{c.nodes[:3], {c.nodes[0], c.nodes[3], c.nodes[4]}} {
		c.run(100, part)
		require.Nil(t, leader(c.nodes))
	}
	c.run(100, c.nodes)
	require.Equal(t, Members{Voters: []uint64{1, 4, 5}}, leader(c.nodes).Status().Members)
}

func TestALeaderThatLeavesHandsOverFirst(t *testing.T) {
	c := newTrio(t)
	c.change([]uint64{2, 3}, nil)
	term := c.nodes[1].Term()
	c.run(100, c.nodes)
	require.Equal(t, term, leader(c.nodes[1:]).Term(), "and disturbs nobody afterwards")
}

// Only the replica that has left hears that the change is over, and its log is the longest: it neither campaigns nor gives its vote.
func TestAnElectionDoesNotWaitForOneThatHasLeft(t *testing.T) {
	c := newTrio(t)
	c.add()
	c.change([]uint64{1, 2, 3}, []uint64{4})
	end := c.nodes[0].st.last() + 2
	var held []Message
	c.drops = func(m Message) bool {
		if m.To() != 1 || m.raft.GetIndex() < end {
			return false
		}
		held = append(held, m)
		return true
	}
	require.NoError(t, c.nodes[0].ChangeMembers([]uint64{1, 2, 4}, nil))
	c.run(3, c.nodes)
	c.drops = nil
	c.write(c.nodes[0], 1, 10)
	for _, m := range held {
		require.NoError(t, c.nodes[0].Step(m))
	}
	c.run(2, []*Node{c.nodes[0], c.nodes[2]})
	require.Empty(t, c.nodes[2].Status().Outgoing)
	require.NotEmpty(t, c.nodes[1].Status().Outgoing)
	c.run(100, c.nodes[1:])
	require.NotNil(t, leader(c.nodes[1:]))
}

func TestAStartIsAtMostOneChangeBehindItsLog(t *testing.T) {
	c := newTrio(t)
	before := c.nodes[1].replica
	c.change([]uint64{1, 2}, []uint64{3})
	require.NoError(t, before.write(c.disks[1], "raft.members")) // both entries were synced, and the power went before they were applied
	require.NoError(t, c.cutPower(1, nil))
	require.NoError(t, c.nodes[1].Pump())
	require.Equal(t, Members{Voters: []uint64{1, 2}, Learners: []uint64{3}, Outgoing: []uint64{1, 2, 3}}, c.nodes[1].Status().Members)
	c.requireAgreement()
}

func TestChangesThatWouldStopTheShardAreRefused(t *testing.T) {
	c := newTrio(t)
	c.run(15, c.nodes[:2])
	n := c.nodes[0]
	for want, voters := range map[string][]uint64{
		"no voter": nil, "twice": {1, 2, 2}, "from 1": {0, 1}, "the limit is 64": make([]uint64, 65), "learner": {1, 2, 4}, "no majority": {1, 3},
	} {
		err := n.ChangeMembers(voters, nil)
		require.ErrorIs(t, err, ErrMembers)
		require.ErrorContains(t, err, want)
	}
	require.ErrorContains(t, n.MoveLead(3), "does not answer")
	require.ErrorIs(t, c.nodes[1].ChangeMembers([]uint64{1, 2}, nil), ErrNotLeader)
	require.NoError(t, n.ChangeMembers([]uint64{1, 2}, nil))
	require.ErrorContains(t, n.ChangeMembers([]uint64{1}, nil), "under way")
}

func TestTheFileOfMembers(t *testing.T) {
	b := replica{id: 2, unsure: true, since: 7, members: Members{Voters: []uint64{2}, Outgoing: []uint64{1}}}.encode()
	b = b[:len(b)-4]
	require.Equal(t, "4d51524d01"+"01"+"0000000000000002"+"0000000000000007"+"010000000000000002"+"00"+"010000000000000001", hex.EncodeToString(b))
	b[4]++
	_, err := parseReplica(withSum(b))
	require.ErrorContains(t, err, "newer version")

	c := newTrio(t)
	c.overwrite(1, "raft.members", 9, []byte{1})
	require.ErrorIs(t, c.cutPower(1, nil), ErrDamaged)
}

func withSum(b []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Clip(b), crc32.Checksum(b, castagnoli))
}

func FuzzParseReplica(f *testing.F) {
	b := replica{id: 1, members: Members{Voters: []uint64{1, 2}, Learners: []uint64{3}, Outgoing: []uint64{1}}}.encode()
	for i := range b {
		f.Add(b[:i])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := parseReplica(withSum(b)); err == nil {
			require.Equal(t, withSum(b), r.encode())
		}
	})
}
