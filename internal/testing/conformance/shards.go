package conformance

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// answeringPeer is a client that takes the questions for which [Peer] has no methods.
type answeringPeer struct {
	resets chan *clients.ClientReset
}

func (answeringPeer) ConsumersChanged(string)               {}
func (p answeringPeer) OffsetsReset(r *clients.ClientReset) { p.resets <- r }

func (answeringPeer) RunningInfo(_ context.Context, group, id string, _ bool) (clients.Told, error) {
	return clients.Told{Body: []byte(group + " " + id)}, nil
}

func (answeringPeer) ConsumeNow(_ context.Context, m *clients.DirectMessage) (clients.Told, error) {
	return clients.Told{Body: m.Record}, nil
}

func (answeringPeer) ConsumerOffsets(context.Context, string, string) (map[int32]message.QueueOffset, error) {
	return map[int32]message.QueueOffset{1: 2}, nil
}

func (answeringPeer) PushReply(_ context.Context, r *clients.PushedReply) error {
	return errors.New(string(r.Body))
}

// A session is a member at every shard, whichever node leads it, answers the questions of each, and leaves all when it is closed.
func (s gatewaySuite) TestASessionIsPresentAtEveryShard(t *testing.T) {
	r, _ := s.start(t, options{shard: killable})
	peer, addr := answeringPeer{resets: make(chan *clients.ClientReset)}, netip.MustParseAddrPort("192.0.2.1:7")
	session := r.nodes[2].gateway.Open(broker.Identity{Protocol: admission.Classic, Addr: addr}, peer)
	defer session.Close()
	require.NoError(t, session.Heartbeat(t.Context(), &clients.Heartbeat{ClientID: "c1", Consumers: []*clients.Consumer{consumer("G")}}))
	r.killLeader()
	for _, b := range []*broker.Broker{r.b, r.nodes[1].brokers[otherShards[0]], r.nodes[2].brokers[otherShards[1]]} {
		eventually(t, func() bool { return len(b.Clients.Members("G")) == 1 }, "the leader knows the member")
		member := b.Clients.Members("G")[0].Client.Peer
		require.Equal(t, addr, member.Addr())
		running, err := member.RunningInfo(t.Context(), "G", "c1", false)
		require.NoError(t, err)
		consumed, err := member.ConsumeNow(t.Context(), &clients.DirectMessage{Record: []byte("record")})
		require.NoError(t, err)
		offsets, err := member.ConsumerOffsets(t.Context(), "G", "T")
		require.NoError(t, err)
		require.Equal(t, []any{"G c1", "record", map[int32]message.QueueOffset{1: 2}}, []any{string(running.Body), string(consumed.Body), offsets})
		require.EqualError(t, member.PushReply(t.Context(), &clients.PushedReply{Record: message.Record{Body: []byte("reply")}}), "reply")
		reset := &clients.ClientReset{Group: "G", Items: []entry.QueueAt{{}}}
		member.OffsetsReset(reset)
		require.Equal(t, reset, wait(t, peer.resets))
		defer eventually(t, func() bool { session.Close(); return len(b.Clients.Members("G")) == 0 }, "the member has left")
	}
}
