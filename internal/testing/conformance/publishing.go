package conformance

import (
	"errors"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
)

// followerSession opens a session at the last node, once that knows topic T.
func (r *rig) followerSession() *gateway.Session {
	g := r.nodes[len(r.nodes)-1].gateway
	eventually(r.t, func() bool { r.b.Shard().Tick(); _, known := g.Catalog().Topic("T"); return known }, "the follower knows the topic")
	s := g.Open(broker.Identity{Protocol: admission.GRPC, Addr: netip.MustParseAddrPort("192.0.2.1:7")}, answeringPeer{})
	r.t.Cleanup(s.Close)
	return s
}

func outgoing(body, orderKey, properties string) *gateway.Outgoing {
	request := &sending.Request{Topic: []byte("T"), MaxReconsume: -1, Body: []byte(body), Properties: []byte(properties)}
	return &gateway.Outgoing{To: gateway.Queue{Shard: Shard}, Request: request, OrderKey: orderKey}
}

// The leader dies with a batch that it has committed, or that only it has. Further messages are published meanwhile.
func (s gatewaySuite) TestPublishedMessagesAreStoredOnceAndInOrder(t *testing.T) {
	for _, committed := range []bool{true, false} {
		r, c := s.start(t, options{queues: 1, shard: killable})
		session := r.followerSession()
		batch := []*gateway.Outgoing{outgoing("same", "", ""), outgoing("same", "", ""), outgoing("c", "", "")}
		answered, resume := r.propose(func() <-chan sent {
			done := make(chan sent)
			go func() { session.SendAll(t.Context(), batch); close(done) }()
			return done
		})
		if committed {
			r.nodes[0].muted.Store(true)
			resume()
			eventually(t, func() bool { return r.high("T", 0) == 3 }, "the batch is one entry, and is committed")
		} else {
			r.net.kill(1)
			resume()
		}
		r.killLeader()
		wait(t, answered)

		publisher, want := session.NewPublisher(t.Context(), 8), []string{"same", "same", "c"}
		for i := range 20 {
			m := outgoing(strconv.Itoa(i), "k", "")
			publisher.Publish(m, func() { batch = append(batch, m) })
			want = append(want, strconv.Itoa(i))
		}
		publisher.Wait()
		for i, m := range batch {
			require.NoError(t, m.Err)
			require.EqualValues(t, i, m.Sent.Offset)
		}
		stored := c.read("T", 0, 0)
		require.Equal(t, want, bodies(stored))
		require.Zero(t, stored[0].SysFlag, "a merged message is no record of Kafka")
	}
}

func (s gatewaySuite) TestAFailedMessageStopsOnlyItsOrderKey(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	list := []*gateway.Outgoing{
		outgoing("a1", "a", ""), outgoing("b1", "b", ""), outgoing("a2", "a", "DELAY\x01soon\x02"), outgoing("a3", "a", ""),
		outgoing("later", "", "TIMER_DELAY_SEC\x013600\x02"), outgoing("b2", "b", ""), outgoing("b3", "b", ""),
	}
	r.followerSession().SendAll(t.Context(), list)
	require.ErrorContains(t, list[2].Err, "not a number")
	require.Equal(t, gateway.EarlierFailedError{Cause: list[2].Err}, list[3].Err)
	require.NotEmpty(t, list[4].Sent.Handle, "a delayed message is not merged")
	require.EqualValues(t, 3, list[6].Sent.Offset)
	require.Equal(t, []string{"a1", "b1", "b2", "b3"}, bodies(c.read("T", 0, 0)))

	// A lack of space stops all later messages of the queue, even if it is over by their turn.
	list = []*gateway.Outgoing{outgoing("refused", "", "TIMER_DELAY_SEC\x013600\x02"), outgoing("next", "", "")}
	list[0].Err = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoSpace}
	r.followerSession().SendAll(t.Context(), list)
	require.Same(t, list[0].Err, list[1].Err)
	require.Len(t, c.read("T", 0, 0), 4)
}

func (s gatewaySuite) TestPushesFollowTheCredit(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	for _, body := range []string{"a", "b", "c", "d", "e"} {
		c.mustSend("T", 0, body, "")
	}
	session, credit, pushed, ended := r.followerSession(), gateway.NewCredit(2), make(chan string), make(chan error)
	require.NoError(t, session.Join(t.Context(), gateway.Member{ID: "m", Group: "G", Topics: []string{"T"}, Leases: true}))
	request, errGone := popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 1, Invisible: 600_000}, errors.New("the client is gone")
	go func() {
		ended <- session.Push(t.Context(), request, credit, func(d *broker.Delivery) error {
			if string(d.Record.Body) == "e" {
				return errGone
			}
			pushed <- string(d.Record.Body)
			return nil
		})
	}()
	take := func() string {
		got, err := session.Receive(t.Context(), "", new(popping.Request{Group: request.Group, Topic: request.Topic, QueueID: -1, Max: 1, Invisible: 600_000, Wait: time.Minute}))
		require.NoError(t, err)
		require.Len(t, got.Messages, 1)
		return string(got.Messages[0].Record.Body)
	}
	require.Equal(t, []string{"a", "b"}, []string{wait(t, pushed), wait(t, pushed)})
	require.Equal(t, "c", take(), "no message is leased without credit")
	credit.Add(5)
	require.Equal(t, "d", wait(t, pushed))
	require.ErrorIs(t, wait(t, ended), errGone)
	require.Equal(t, "e", take(), "a message that was not delivered comes again")
}
