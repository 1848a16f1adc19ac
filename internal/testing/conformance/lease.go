package conformance

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// shortLease is renewed every 50 ms of real time, and ends only when a scenario moves the stopped clock.
const shortLease = 200 * time.Millisecond

// receiver is the session of a gRPC consumer of group G and topic T.
type receiver struct {
	*gateway.Session
	t *testing.T
}

func (r *rig) receiver(node int) receiver {
	id := broker.Identity{Protocol: admission.GRPC, Addr: netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(node+1))}
	s := r.nodes[node].gateway.Open(id, answeringPeer{})
	r.t.Cleanup(s.Close)
	return receiver{s, r.t}
}

func renewing(r *popping.Request) { r.Renew, r.Invisible = true, shortLease.Milliseconds() }

func receiveRequest(o ...popOption) *popping.Request {
	return apply(&popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 32, Invisible: 60_000}, o...)
}

func (s receiver) receive(o ...popOption) []broker.Delivery {
	got, err := s.Receive(s.t.Context(), Shard, receiveRequest(o...))
	require.NoError(s.t, err)
	return got.Messages
}

// collect receives n messages, and checks that no more are there.
func (s receiver) collect(n int, o ...popOption) (all []broker.Delivery) {
	for len(all) < n {
		got := s.receive(popWait(patience), combine(o...))
		require.NotEmpty(s.t, got, "after %v", deliveries(all))
		all = append(all, got...)
	}
	require.Empty(s.t, s.receive(o...))
	return all
}

func (s receiver) beat(id string, ifAbsent bool) {
	member := &clients.Consumer{Group: "G", Type: clients.ConsumePop, Model: clients.Clustering, Subscriptions: whole([]string{"T"})}
	require.NoError(s.t, s.Heartbeat(s.t.Context(), &clients.Heartbeat{ClientID: id, Consumers: []*clients.Consumer{member}, IfAbsent: ifAbsent}))
}

// deliveries describes messages as "body/earlier attempts".
func deliveries(list []broker.Delivery) (out []string) {
	for _, d := range list {
		out = append(out, fmt.Sprintf("%s/%d", d.Record.Body, d.Attempts))
	}
	return out
}

// leaders are the brokers that lead the three shards.
func (r *rig) leaders() []*broker.Broker {
	return []*broker.Broker{r.b, r.nodes[1].brokers[otherShards[0]], r.nodes[2].brokers[otherShards[1]]}
}

// write appends a command to the log.
func (r *rig) write(c entry.Command) {
	batch := &shard.Batch{Term: r.b.Leader().Term}
	batch.Command(c)
	require.NoError(r.t, r.b.Shard().Do(r.t.Context(), batch))
}

// passRenewed moves the clock by some half leases, and waits after each until n leases have been renewed at the new time.
func (r *rig) passRenewed(halves int, n int64) {
	for range halves {
		r.pass(shortLease / 2)
		before := r.b.Stats.PopRenewals.Load()
		eventually(r.t, func() bool { return r.b.Stats.PopRenewals.Load() > before+n }, "a whole round of renewals")
	}
}

// C122: a lease is renewed across a change of leader until the client settles the message, through whichever node.
func (s gatewaySuite) TestLeasesAreRenewedUntilTheClientSettles(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, shard: killable})
	c.numbered("T", 5)
	first, other := r.receiver(2), r.receiver(1)
	got := first.collect(5, renewing)
	r.passRenewed(3, 5)
	r.killLeader()
	r.passRenewed(3, 5)
	require.Empty(t, other.receive())

	for range 2 {
		require.NoError(t, other.Ack(t.Context(), got[0].Receipt))
	}
	_, err := other.ChangeInvisible(t.Context(), got[1].Receipt, shortLease/4)
	require.NoError(t, err)
	_, err = other.Postpone(t.Context(), got[2].Receipt, shortLease/4)
	require.NoError(t, err)
	late := &entry.RenewPops{Group: "G", Topic: "T", Until: r.clock.Load() + 3*shortLease.Milliseconds()/4, Items: []entry.Acked{{Time: got[0].Receipt.Time, Bits: 31}}}
	r.write(late) // as if it had been decided before the changes
	r.pass(shortLease / 2)
	again := other.collect(2)
	require.ElementsMatch(t, []string{"1/1", "2/0"}, deliveries(again))
	requireRefused(t, other.Ack(t.Context(), got[1].Receipt), refusal.BadReceipt, "comes again")

	require.NoError(t, first.Ack(t.Context(), got[3].Receipt))
	first.Close()
	for again = nil; len(again) == 0; again = other.receive() { // a renewal may still be on its way
		require.Less(t, r.clock.Load(), int64(epoch+30_000), "the lease ends with its session")
		r.pass(shortLease)
	}
	require.Equal(t, []string{"4/1"}, deliveries(again))
}

// A client that leaves its group, through whichever node, gives its messages back at once.
func (s gatewaySuite) TestLeavingAGroupReleasesRenewedLeases(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	c.numbered("T", 2)
	for _, through := range []int{1, 2} {
		leaving, caller := r.receiver(2), r.receiver(1)
		leaving.beat(fmt.Sprint("c", through), false)
		if through == 2 {
			caller = leaving
		}
		require.ElementsMatch(t, []string{"0/0", "1/0"}, deliveries(leaving.collect(2, renewing)))
		require.NoError(t, caller.Unregister(t.Context(), fmt.Sprint("c", through), "", "G"))
	}
	require.ElementsMatch(t, []string{"0/0", "1/0"}, deliveries(r.receiver(0).collect(2)))
}

// A message becomes one dead letter however often that is asked for, and a released message is no nearer to becoming one.
func (s gatewaySuite) TestDeadLettersOnRequest(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, shard: killable})
	r.makeGroup("G", func(g *entry.Group) { g.RetryMaxTimes = 1 })
	c.numbered("T", 3)
	member := r.receiver(2)
	got := member.collect(3)
	require.NoError(t, member.Ack(t.Context(), got[1].Receipt))
	var calls sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		calls.Go(func() { errs[i] = member.DeadLetter(t.Context(), got[i%2].Receipt) })
	}
	calls.Wait()
	require.Equal(t, make([]error, 8), errs)
	r.killLeader()
	require.NoError(t, member.DeadLetter(t.Context(), got[0].Receipt))

	r.pass(time.Minute)
	last := member.collect(1)
	require.NoError(t, member.DeadLetter(t.Context(), got[2].Receipt), "an expired receipt")
	require.NoError(t, member.Release(t.Context(), last[0].Receipt, last[0].Receipt))
	requireRefused(t, member.Ack(t.Context(), last[0].Receipt), refusal.BadReceipt, "comes again")
	require.Equal(t, []string{"2/1", "2/1"}, deliveries(append(last, member.collect(1)...)))
	r.pass(time.Minute)
	require.Empty(t, member.receive())
	dead := c.read(message.DLQTopic("G"), 0, 0)
	require.Equal(t, []string{"0", "2"}, bodies(dead))
	require.Equal(t, sending.GivenUp, properties(dead[0])[message.PropertyDLQReason])
	require.Equal(t, "2", properties(dead[1])[message.PropertyDLQAttempts])
}

// C124: whenever a receive is cancelled, each message is either returned to the caller or comes again without an attempt.
func (s gatewaySuite) TestACancelledReceiveLosesNoMessage(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true})
	r.makeGroup("G", nil)
	members := []receiver{r.receiver(0), r.receiver(2)}
	for i := range 40 {
		member := members[i%2]
		ctx, cancel := context.WithCancel(t.Context())
		answer := later(c, func() popped {
			got, err := member.Receive(ctx, Shard, receiveRequest(popWait(patience)))
			return popped{got, err}
		})
		r.untilPopsWait(1)
		stored := c.sendLater("T", 0, "m", "")
		time.AfterFunc(time.Duration(i*i)*2*time.Microsecond, cancel) // before, while and after the message is taken
		require.NoError(t, wait(t, stored).err)
		got := wait(t, answer)
		if got.err != nil {
			require.ErrorIs(t, got.err, context.Canceled)
			got.Messages = member.collect(1)
		}
		require.Equal(t, []string{"m/0"}, deliveries(got.Messages))
		require.NoError(t, member.Ack(t.Context(), got.Receipts()...))
	}
}

// A repeated receive gets the messages of the lost answer, over a new connection and from a new leader.
func (s gatewaySuite) TestARepeatedAttemptGetsTheSameMessages(t *testing.T) {
	r, c := s.start(t, options{queues: 1, stopped: true, shard: killable})
	c.numbered("T", 5)
	first := r.receiver(2)
	lost := first.receive(attempt("a"), popAtMost(3), renewing)
	first.Close()
	r.killLeader()
	second := r.receiver(2)
	require.NoError(t, second.Ack(t.Context(), lost[1].Receipt))
	require.Equal(t, []broker.Delivery{lost[0], lost[2]}, second.receive(attempt("a"), popAtMost(3), renewing))
	r.passRenewed(3, 2)
	require.Equal(t, []string{"3/0"}, deliveries(second.receive(attempt("b"), popAtMost(1))))
	require.NoError(t, second.Ack(t.Context(), lost[0].Receipt))
	require.Equal(t, []string{"4/0"}, deliveries(second.receive(attempt("a"))), "the answer has evidently arrived")
}

// C132: a receive looks at all queues of all shards before it waits, and any shard ends the wait.
func (s gatewaySuite) TestAReceiveDrainsAllShards(t *testing.T) {
	r, _ := s.start(t, options{queues: 8})
	shards := r.leaders()
	for _, b := range shards[1:] {
		require.NoError(t, b.Admin(broker.ServerCaller()).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 8, WriteQueues: 8, Perm: 6}))
	}
	member := r.receiver(2)
	send := func(i int) string {
		_, err := member.Send(t.Context(), shards[i%3].Config().Name, &sending.Request{Topic: []byte("T"), QueueID: int32(i % 8), Body: fmt.Append(nil, i), MaxReconsume: -1})
		require.NoError(t, err)
		return fmt.Sprint(i, "/0")
	}
	var want, all []string
	for i := range 100 {
		want = append(want, send(i))
	}
	for len(all) < len(want) {
		got, err := member.Receive(t.Context(), "", receiveRequest(popAtMost(16)))
		require.NoError(t, err)
		require.NotEmpty(t, got.Messages, "without a wait")
		all = append(all, deliveries(got.Messages)...)
	}
	require.ElementsMatch(t, want, all)
	for i, b := range shards {
		answer := make(chan popped, 1)
		go func() {
			got, err := member.Receive(t.Context(), "", receiveRequest(popWait(5*patience)))
			answer <- popped{got, err}
		}()
		eventually(t, func() bool { return b.Admin(broker.ServerCaller()).PopsWaiting("G", "T", -1) > 0 }, "the receive waits")
		require.Equal(t, []string{send(i)}, deliveries(poppedOf(t, wait(t, answer))))
	}
}
