package raftlog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASnapshotTakesBackNoVote(t *testing.T) {
	c := newTrio(t)
	fs := c.disks[1]
	seed, err := c.nodes[0].Seed()
	require.NoError(t, err)
	require.NoError(t, c.nodes[1].state.save(5, 3))
	for term, want := range map[uint64][2]uint64{4: {5, 3}, 5: {5, 3}, 6: {6, 0}} {
		seed.Term = term
		require.NoError(t, seed.Plant(fs, "new", "raft", 2, true))
		s, err := readState(fs, "new")
		require.NoError(t, err)
		require.Equal(t, want, [2]uint64{s.term, s.vote})
	}
	c.overwrite(1, "raft", 0, []byte("damage"))
	c.overwrite(1, "raft", slotSpacing, []byte("damage"))
	require.ErrorIs(t, seed.Plant(fs, "new", "raft", 2, true), ErrState)
	require.NoError(t, replica{id: 2, since: 9, members: seed.Members}.write(fs, "raft.members"))
	require.ErrorIs(t, seed.Plant(fs, "new", "raft", 2, true), ErrBehind)
}

func TestAReplicaThatSecedesLeadsWithAllItsLog(t *testing.T) {
	c := newTrio(t)
	require.NoError(t, c.nodes[0].ChangeMembers([]uint64{1, 2}, nil))
	last := c.write(c.nodes[0], 3, 10) // none of it is committed
	require.NoError(t, Secede(c.disks[0], "raft", 1))
	for range 2 {
		require.NoError(t, c.cutPower(0, nil))
		c.run(30, c.nodes[:1])
		require.True(t, c.nodes[0].Leading())
		require.Greater(t, c.nodes[0].st.applied, last)
		require.Equal(t, replica{id: 1, since: last, members: Members{Voters: []uint64{1}}}, c.nodes[0].replica)
	}
}
