package raftlog

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// runWithBeats is run for nodes that also exchange beats every other tick. It returns how many of raft's messages they have sent.
func (c *group) runWithBeats(ticks int, talking []*Node) (messages int) {
	c.drops = func(Message) bool { messages++; return false }
	defer func() { c.drops = nil }()
	for tick := range ticks {
		c.run(1, talking)
		for _, from := range talking {
			for _, to := range talking {
				if b, ok := from.Beat(to.opts.ID); ok && from != to && tick%2 == 0 {
					to.HearBeat(from.opts.ID, b)
				}
			}
		}
	}
	return messages
}

func TestAnIdleShardSendsNoMessagesAndKeepsItsLeader(t *testing.T) {
	c := newTrio(t)
	first, term := c.nodes[0], c.nodes[0].Term()
	for range 3 {
		last := c.write(first, 2, 10)
		require.Positive(t, c.runWithBeats(10, c.nodes))
		require.Zero(t, c.runWithBeats(200, c.nodes))
		for _, n := range c.nodes {
			require.Equal(t, last, n.st.applied)
			require.True(t, n.TickQuiescent(0))
			require.Equal(t, Summary{Term: term, Leader: 1}, n.Summary())
		}
	}
}

func TestAQuiescentLeaderIsReplacedAsSoonAsAnother(t *testing.T) {
	elect := func(run func(c *group, ticks int, talking []*Node)) (ticks int) {
		c := newTrio(t)
		run(c, 51, c.nodes)
		for ; leader(c.nodes[1:]) == nil; ticks++ {
			require.Less(t, ticks, 100)
			run(c, 1, c.nodes[1:])
		}
		run(c, 3*c.nodes[0].opts.ElectionTicks-ticks, c.nodes[1:])
		require.False(t, c.nodes[0].Leading(), "a leader that is cut off steps down")
		return ticks
	}
	require.LessOrEqual(t, elect(func(c *group, ticks int, talking []*Node) { c.runWithBeats(ticks, talking) }), elect((*group).run))
}

func TestAFollowerWithoutBeatsGetsHeartbeats(t *testing.T) {
	c := newTrio(t)
	c.runWithBeats(20, c.nodes)
	c.run(200, c.nodes)
	require.True(t, c.nodes[0].Leading())
	require.Empty(t, c.nodes[0].Trailing())
}

func TestALeaderKnowsWhichFollowersTrail(t *testing.T) {
	c := newTrio(t)
	first := c.nodes[0]
	c.runWithBeats(20, c.nodes)
	require.Empty(t, first.Trailing())

	c.runWithBeats(maxSilence*first.opts.ElectionTicks+2, c.nodes[:2])
	require.Equal(t, []uint64{3}, first.Trailing(), "it is silent")
	c.run(3, c.nodes)
	require.Empty(t, first.Trailing())

	c.drops = func(m Message) bool { return m.To() == 3 && len(m.Frames) > 0 }
	for range maxLag*first.opts.ElectionTicks + 5 {
		c.write(first, 1, 10)
		c.run(1, c.nodes)
	}
	require.Equal(t, []uint64{3}, first.Trailing(), "it answers, but gets no entries")
	c.drops = nil
	c.run(10, c.nodes)
	require.Empty(t, first.Trailing())
	require.Empty(t, c.nodes[1].Trailing(), "only a leader knows")
}
