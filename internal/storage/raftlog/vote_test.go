package raftlog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDamageInOneSlotTakesBackNoVote(t *testing.T) {
	for _, slot := range []int64{0, slotSpacing} {
		for saves := range uint64(2) {
			c := newTrio(t)
			for term := range 1 + saves {
				require.NoError(t, c.nodes[1].state.save(5+term, 3))
			}
			c.overwrite(1, "raft", slot+12, []byte("damage"))
			s, err := readState(c.disks[1], "raft")
			require.NoError(t, err)
			require.Equal(t, [2]uint64{5 + saves, 3}, [2]uint64{s.term, s.vote})
		}
	}
}

func TestARestoredVoteIsGivenToNobodyElse(t *testing.T) {
	c := newTrio(t)
	require.NoError(t, c.disks[1].Remove("raft"))
	require.NoError(t, syncName(c.disks[1], "raft"))
	require.ErrorIs(t, c.cutPower(1, nil), ErrState)
	fs := c.disks[1]
	require.NoError(t, RestoreVote(fs, "raft", 2, 7))
	require.True(t, HasVote(fs, "raft"))
	s, err := readState(fs, "raft")
	require.NoError(t, err)
	require.Equal(t, [2]uint64{7, 2}, [2]uint64{s.term, s.vote})
}
