package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// The sender of a half message is answered, is asked by the next leader, and commits there.
func (s gatewaySuite) TestATransactionSurvivesItsLeader(t *testing.T) {
	r, c := s.start(t, options{queues: 1, shard: killable, config: quickChecks})
	c.produce("c", "PG")
	unanswered, resume := r.propose(func() <-chan sent { return c.sendLater("T", 0, "x", halfProps("K"), sysFlag(4)) })
	r.nodes[0].muted.Store(true)
	resume()
	eventually(t, func() bool { return r.b.Gauges().Transactions == 1 }, "the half message is committed")
	require.Empty(t, unanswered)
	r.killLeader()
	h := wait(t, unanswered)
	require.NoError(t, h.err)
	require.Equal(t, 1, r.b.Gauges().Transactions)
	check := wait(t, c.checks)
	require.Equal(t, h.Positions[0], check.Half)
	require.NoError(t, c.end(h, entry.Commit, answering))
	require.Equal(t, []string{"x"}, bodies(c.read("T", 0, 0)))
}

// propose pauses replication, and returns when the leader has a send in its log.
func (r *rig) propose(send func() <-chan sent) (answer <-chan sent, resume func()) {
	resume, log := r.pauseReplication(), r.b.Shard().Log()
	tail := log.Tail()
	answer = send()
	eventually(r.t, func() bool { return log.Tail() > tail }, "the send is proposed")
	return answer, resume
}

// A commit that the leader has stored without answering is repeated, and delivers once.
func (s gatewaySuite) TestACommitOfATransactionSurvivesItsLeader(t *testing.T) {
	r, c := s.start(t, options{queues: 1, shard: killable})
	h := c.half("T", 0, "x", "K")
	r.nodes[0].muted.Store(true)
	ended := later(c, func() error { return c.end(h, entry.Commit) })
	eventually(t, func() bool { return r.high("T", 0) == 1 }, "the commit is stored")
	r.killLeader()
	require.NoError(t, wait(t, ended))
	require.Equal(t, []string{"x"}, bodies(c.read("T", 0, 0)))
}

// A send that only the dead leader had is stored anew, although an answered one looks the same.
func (s gatewaySuite) TestASendThatDiedWithItsLeaderIsStoredOnce(t *testing.T) {
	r, c := s.start(t, options{queues: 1, shard: killable})
	c.mustSend("T", 0, "same", props("UNIQ_KEY", "K"))
	lost, resume := r.propose(func() <-chan sent { return c.sendLater("T", 0, "same", props("UNIQ_KEY", "K")) })
	r.net.kill(1)
	resume()
	r.killLeader()
	a := wait(t, lost)
	require.NoError(t, a.err)
	require.EqualValues(t, 1, a.Offset)
	require.Equal(t, []string{"same", "same"}, bodies(c.read("T", 0, 0)))
}

// Waiting receives and pulls go on at the next leader, which knows the members, their subscriptions and the receipts.
func (s gatewaySuite) TestConsumersSurviveTheirLeader(t *testing.T) {
	r, c := s.start(t, options{queues: 1, shard: killable})
	c.mustSend("T", 0, "first", "")
	first := c.pop("P", "T")
	c.beat("c1", consumer("G", subscription("T", "b", 1)), consumer("LEFT", subscription("T", "*", 1)))
	c.unregister("c1", "", "LEFT")
	require.Equal(t, []int32{0}, c.lock("G", "c1", "T", 0))
	popping, pull := c.popLater("P", "T", popTags("b")), c.pullLater("G", "T", 0, 1, asMember(1))
	eventually(t, func() bool { return r.popsWaiting("P", "T") == 1 }, "the receive waits")
	r.killLeader()
	c.mustSend("T", 0, "second", props("TAGS", "b"))
	got := poppedOf(t, wait(t, popping))
	require.Len(t, got, 1)
	require.Equal(t, "second", string(got[0].Record.Body))
	c.ack(first[0], got[0])
	pulled := wait(t, pull)
	requireStatus(t, pulled, pulling.Found)
	require.Equal(t, []string{"second"}, bodies(pulled.records))
	require.Equal(t, []string{"c1"}, c.partners())
	require.Empty(t, r.b.Clients.Partners("LEFT", nil))
	require.Empty(t, r.client().lock("G", "c2", "T", 0))
}
