package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
)

func TestAFollowerWithAFullDiskVotesAndCatchesUpLater(t *testing.T) {
	c := newTrio(t)
	c.full[2].Store(new(errorfs.OpCreate))
	for range 300 {
		c.write(c.nodes[0], 1, 8000)
		c.run(1, c.nodes)
	}
	require.Less(t, c.nodes[2].st.last(), c.nodes[0].st.applied)
	require.NoError(t, c.cutPower(2, nil), "it starts without room")
	c.run(100, c.nodes[1:])
	require.EqualValues(t, 2, c.nodes[2].Status().Leader)
	c.full[2].Store(nil)
	c.run(20, c.nodes[1:])
	require.True(t, c.nodes[1].Leading())
	require.Equal(t, c.nodes[1].st.last(), c.nodes[2].st.applied)
}

func TestAWriteThatFindsNoRoomIsRepeated(t *testing.T) {
	c, waits := newTrio(t), 0
	c.nodes[1].opts.AwaitSpace = func(error) bool {
		if waits++; waits%3 == 0 {
			c.full[1].Store(nil)
		}
		return true
	}
	c.full[1].Store(new(errorfs.OpFileWriteAt)) // an entry
	c.write(c.nodes[0], 1, 10)
	c.run(3, c.nodes)
	c.full[1].Store(new(errorfs.OpFileWriteAt)) // a vote
	c.run(100, c.nodes[1:])
	require.Equal(t, 6, waits)
	c.requireAgreement()
}
