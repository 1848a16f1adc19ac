package conformance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

func (s receiver) refusal() error {
	_, err := s.Receive(s.t.Context(), "", receiveRequest())
	return err
}

// A group moves from pulling to gRPC with its offsets and retries. The retries of its other topic stay for those who pull that.
func (s gatewaySuite) TestAGroupMovesFromPullingToGRPC(t *testing.T) {
	for _, toldToPull := range []bool{false, true} {
		r, c := s.start(t, options{queues: 1, stopped: true, shard: killable})
		r.makeTopic("U", 1)
		c.join("classic", "G", "T", "U")
		if toldToPull {
			require.NoError(t, r.popMode("G", false))
		}
		fail := func(body string, level int32) {
			require.NoError(t, c.sendBack("G", c.stored(body[:1], 0, body, "").Positions[0], level))
		}
		for _, body := range []string{"U1", "T1", "U2", "T2", "U3"} {
			fail(body, 1)
		}
		fail("T3", 4)
		c.commit("G", "T", 0, 3)
		c.mustSend("T", 0, "T4", "")
		r.pass(2 * time.Second)

		member := r.receiver(2)
		member.beat("grpc", false)
		requireRefused(t, member.refusal(), refusal.Conflict, "client classic of group G pulls topic T", "setConsumeMode -t T -g G")
		require.Equal(t, []string{"classic"}, c.partners())
		c.unregister("classic", "", "G")
		got := member.collect(3)
		require.ElementsMatch(t, []string{"T1/1", "T2/1", "T4/0"}, deliveries(got))
		for _, d := range got {
			require.Equal(t, "T", string(d.Record.Topic))
			if string(d.Record.Body) != "T4" {
				require.NoError(t, member.Ack(t.Context(), d.Receipt))
			}
		}

		r.killLeader()
		require.Empty(t, member.receive())
		r.pass(30 * time.Second)
		require.Equal(t, []string{"T3/1"}, deliveries(member.collect(1, invisible(time.Hour))))
		r.pass(30 * time.Second)
		require.Equal(t, []string{"T4/1"}, deliveries(member.collect(1)))
		retry := message.RetryTopic("G")
		left := c.read(retry, 0, c.committed("G", retry, 0).at)
		require.ElementsMatch(t, []string{"U1", "U2", "U3"}, bodies(left))
		for _, rec := range left {
			require.Equal(t, []any{"U", int32(1)}, []any{properties(rec)[message.PropertyRetryTopic], rec.ReconsumeTimes})
		}
	}
}

// Any pop that reads retries gets those of consumers that pulled. An ordered pop reads none, so they stay where they are.
func (s gatewaySuite) TestOnlyUnorderedPopsTakeOverRetries(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	require.NoError(t, c.sendBack("G", c.stored("T", 0, "failed", "").Positions[0], 1))
	c.commit("G", "T", 0, 1)
	require.Empty(t, c.pop("G", "T", inOrder(true)))
	r.pass(2 * time.Second)
	c.await(message.RetryTopic("G"), 0, 0)
	r.trustClock()
	require.False(t, r.hasTopic(message.PopRetryTopicV2("G", "T")))
	require.Equal(t, []string{"failed/1"}, deliveries(c.popSoon("G", "T")))
}

// Classic members in pop mode share a group with gRPC members, which get no share of the queues.
func (s gatewaySuite) TestClassicPopsShareAGroupWithGRPC(t *testing.T) {
	r, c := s.start(t, options{queues: 2, stopped: true})
	c.join("classic", "G", "T")
	require.NoError(t, r.popMode("G", true))
	member := r.receiver(2)
	member.beat("a-grpc", false)
	queues := []popping.QueueOf{{Broker: Shard, ID: 0}, {Broker: Shard, ID: 1}}
	retry := message.RetryTopic("G")
	own, _, known, err := r.b.Assign(broker.ServerCaller(), &popping.AssignRequest{Group: "G", Topic: retry, Client: "classic", Strategy: "AVG", Queues: queues})
	require.NoError(t, err)
	require.True(t, known)
	require.Equal(t, queues, own)

	c.numbered("T", 4)
	require.NoError(t, c.sendBack("G", c.stored("T", 1, "failed", "").Positions[0], 1))
	c.commit("G", "T", 1, 1)
	require.Equal(t, []string{"0/0", "1/0"}, deliveries(member.receive(popAtMost(2))))
	taken := c.pop("G", "T")
	require.Equal(t, []string{"2/0", "3/0"}, deliveries(taken))
	c.hide(taken[0], time.Second)
	r.pass(2 * time.Second)
	require.Equal(t, []string{"2/1"}, deliveries(member.collect(1)), "the classic member reads the other retry topic")
	require.Equal(t, []string{"failed"}, bodies(c.read(retry, 0, 0)))

	c.partners()
	requireRefused(t, member.refusal(), refusal.Conflict, "chooses its own queues")
	c.unregister("classic", "", "G")
	broadcaster := consumer("G", subscription("T", "*", 1))
	broadcaster.Model = clients.Broadcasting
	c.beat("classic", broadcaster)
	requireRefused(t, member.refusal(), refusal.Conflict, "gRPC consumers cannot broadcast")
	c.unregister("classic", "", "G")
	require.Equal(t, []string{"failed/1"}, deliveries(member.collect(1)))
}

// A client stays on the connection with its telemetry stream, wherever its other heartbeats arrive.
func (s gatewaySuite) TestAHeartbeatIfAbsentMovesNoClient(t *testing.T) {
	r, _ := s.start(t, options{shard: killable})
	requireAt := func(node int) {
		for _, b := range r.leaders() {
			eventually(t, func() bool {
				members := b.Clients.Members("G")
				return len(members) == 1 && members[0].Client.Peer.Addr().Port() == uint16(node+1)
			}, "one member, at the right node")
		}
	}
	stream, bare := r.receiver(1), r.receiver(2)
	bare.beat("c", true)
	requireAt(2)
	stream.beat("c", false)
	bare.beat("c", true)
	requireAt(1)
	r.killLeader()
	bare.beat("c", true)
	requireAt(1)
	stream.Close()
	eventually(t, func() bool { bare.beat("c", true); return r.b.Clients.Size("G") == 1 }, "the client is known without a stream")
}
