package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// These scenarios send requests while the entries of earlier ones are not committed.

// A member follows a reset and pulls on before the replicas have stored that.
func (s suite) TestOneResetOfABroadcastMemberReplaysOnce(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.broadcastGroup("G", map[string]string{"broadcast.progress": "server"})
	c.fill("T", 0, 9, "x")
	c.joinBroadcast("c1", "G", "T")
	c.commit("G", "T", 0, 9)
	for range 3 {
		require.NoError(t, r.reset("G@c1", "T", 0, 2))
		resume := r.pauseReplication()
		requirePulled(t, c.pull("G", "T", 0, 9, asMember(1), committing(9)), pulling.OffsetReset, 2, 0, 9)
		requirePulled(t, c.pull("G", "T", 0, 2, asMember(1), committing(9)), pulling.Found, 9, 0, 9)
		c.requireCommitted("G", "T", 0, 2)
		requirePulled(t, c.pull("G", "T", 0, 9, asMember(1), committing(5)), pulling.OffsetOverflowOne, 9, 0, 9)
		c.requireCommitted("G", "T", 0, 5)
		resume()
		c.commit("G", "T", 0, 9)
	}
	r.changeLeader().requireCommitted("G@c1", "T", 0, 9)
}

// The same for members that divide the queues, and for consumers that have sent no heartbeat.
func (s suite) TestOneResetOfAGroupReplaysOnce(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 9, "x")
	c.join("c1", "G", "T")
	for group, c := range map[string]*client{"G": c, "H": r.client()} {
		c.commit(group, "T", 0, 9)
		require.NoError(t, r.reset(group, "T", 0, 2))
		resume := r.pauseReplication()
		requirePulled(t, c.pull(group, "T", 0, 9, committing(9)), pulling.OffsetReset, 2, 0, 9)
		requirePulled(t, c.pull(group, "T", 0, 2), pulling.Found, 9, 0, 9)
		requirePulled(t, c.pull(group, "T", 0, 9, committing(5)), pulling.OffsetOverflowOne, 9, 0, 9)
		c.requireCommitted(group, "T", 0, 5)
		resume()
	}
}

// A commit is visible at once, and acknowledged when a majority has it, also if it repeats what a pull has committed.
func (s replicatedSuite) TestACommitIsAcknowledgedWhenTheReplicasHaveIt(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.fill("T", 0, 9, "x")
	c.join("c1", "G", "T")
	c.commit("G", "T", 0, 1)
	tool, log := r.client(), r.b.Shard().Log()
	resume := r.pauseReplication()
	commit := func(at int64) <-chan error {
		tail := log.Tail()
		answer := later(c, func() error { return c.tryCommit("G", "T", 0, at) })
		eventually(t, func() bool { return log.Tail() > tail || len(answer) > 0 }, "the commit is proposed")
		return answer
	}
	first := commit(5)
	tool.requireCommitted("G", "T", 0, 5)
	again := commit(5)
	require.Empty(t, first)
	require.Empty(t, again)
	resume()
	require.NoError(t, wait(t, first))
	require.NoError(t, wait(t, again))
	r.changeLeader().requireCommitted("G", "T", 0, 5)
}

// A member that asks for the group's offset right after the first commit is not told that there is none.
func (s suite) TestTheFirstCommitOfAGroupIsVisibleAtOnce(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeGroup("G", nil)
	c.fill("T", 0, 9, "x")
	resume := r.pauseReplication()
	c.pull("G", "T", 0, 5, committing(3))
	c.requireCommitted("G", "T", 0, 3)
	resume()
	require.NoError(t, r.reset("G", "T", 0, 1))
	r.deleteGroup("G", true)
	requireRefused(t, c.committed("G", "T", 0).err, refusal.NoOffset)
}
