package approval

import (
	"context"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/message"
)

// peer is a connection that ignores what the broker tells it.
type peer struct {
	clients.Peer
	at netip.AddrPort
}

func (p peer) Addr() netip.AddrPort  { return p.at }
func (peer) ConsumersChanged(string) {}

func connection(from string) *broker.Caller {
	at := netip.AddrPortFrom(netip.MustParseAddr(from), 1)
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, Addr: at}, Host: at, Peer: peer{at: at}}
}

func (r *rig) member(group, model string) *broker.Caller {
	c := connection("10.0.0.1")
	require.NoError(r.t, r.b.Heartbeat(r.t.Context(), c, &clients.Heartbeat{ClientID: group + model, Consumers: []*clients.Consumer{
		{Group: group, Model: model, Subscriptions: []clients.Subscription{{Topic: "T", Type: "TAG", Expression: "*"}}},
	}}))
	return c
}

func (r *rig) pull(c *broker.Caller, group string, change func(*pulling.Request)) error {
	q := &pulling.Request{Group: []byte(group), Topic: []byte("T"), Max: 1, Commit: -1, HasExpression: true, Expression: []byte("*")}
	if change != nil {
		change(q)
	}
	_, _, err := r.b.Pull(r.t.Context(), c, q)
	return err
}

func (r *rig) sendAs(c *broker.Caller, producer, topic string) error {
	_, err := r.b.Send(r.t.Context(), c, &sending.Request{
		Producer: []byte(producer), Topic: []byte(topic), DefaultTopic: []byte(message.TopicAutoCreate), MaxReconsume: -1, Body: []byte("x"),
	})
	return err
}

const noBroadcast = "can not consume by broadcast way"

func TestNoConsumerBroadcastsWithoutApproval(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("old", "T"))
	r.set(Environment{Mode: Controlled})
	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
	broadcaster, assigned := r.member("G", clients.Broadcasting), connection("10.0.0.2")
	require.ErrorContains(t, r.pull(broadcaster, "G", nil), "metaq apply group 'G' --broadcast")
	require.ErrorContains(t, r.pull(broadcaster, "G", func(q *pulling.Request) { q.HasExpression = false }), noBroadcast)
	require.NoError(t, r.pull(r.member("G", clients.Clustering), "G", nil))

	lite := func(q *pulling.Request) { q.Lite = true }
	require.ErrorContains(t, r.pull(assigned, "G", lite), "no heartbeat has told")
	_, err := r.b.Offset(ctx, assigned, &broker.OffsetRequest{Group: []byte("G"), Topic: []byte("T"), FromYoung: true})
	require.NoError(t, err)
	require.NoError(t, r.pull(assigned, "G", lite), "who reads the group's offsets shares them")

	g, _ := r.b.Group("G")
	g.BroadcastEnable = true // as after a deletion and a new first use
	require.NoError(t, r.b.Admin(root).PutGroup(ctx, g))
	require.ErrorContains(t, r.pull(broadcaster, "G", nil), noBroadcast)

	q := caches(1, 2)
	q.Name = "G"
	r.is(Approved)(r.Apply(ctx, ada, q))
	require.NoError(t, r.pull(broadcaster, "G", nil))
	require.NoError(t, r.pull(connection("10.0.0.3"), "G", lite))

	require.NoError(t, r.records.Write(ctx, broadcastBans.Put("G", true))) // an older leader has approved the broadcast
	require.NoError(t, r.reconcile(ctx))
	require.NoError(t, r.pull(broadcaster, "G", nil))

	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
	require.ErrorContains(t, r.pull(broadcaster, "G", nil), noBroadcast)
	r.set(Environment{Mode: Open})
	require.NoError(t, r.pull(broadcaster, "G", nil), "as in RocketMQ, for a pull that carries its filter")
}

// Pop, and so gRPC and HTTP, share the group's offsets whatever model a member names.
func TestMembersThatPopCannotBroadcast(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("old", "T"))
	r.set(Environment{Mode: Controlled})
	r.is(Approved)(r.Apply(ctx, ada, request(Group, "G", 1)))
	deliveries := 0
	for _, c := range []*broker.Caller{r.member("G", clients.Broadcasting), connection("10.0.0.2"), root} {
		got, err := r.b.Receive(ctx, c, &popping.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: -1, Max: 1, Invisible: 600_000})
		require.NoError(t, err)
		deliveries += len(got.Messages)
	}
	require.Equal(t, 1, deliveries)
}

func TestGroupsGoOnAsTheyConsumedBeforeTheControl(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("old", "T"))
	broadcaster := r.member("caches", clients.Broadcasting)
	r.b.Disconnect(r.member("stopped", clients.Broadcasting))
	r.member("billing", clients.Clustering)
	r.set(Environment{Mode: Controlled, Rules: []Rule{}})
	require.NoError(t, r.pull(broadcaster, "caches", nil))
	require.ErrorContains(t, r.pull(r.member("billing", clients.Broadcasting), "billing", nil), noBroadcast)
	returned := r.member("stopped", clients.Broadcasting)
	require.NoError(t, r.pull(returned, "stopped", nil))

	r.refused("would stop them")(r.Adopt(ctx, root, request(Group, "caches", 1)))
	r.is(Approved)(r.Adopt(ctx, root, caches(1, 2)))
	require.NoError(t, r.pull(broadcaster, "caches", nil))
	r.b.Disconnect(returned)
	r.is(Approved)(r.Adopt(ctx, root, request(Group, "stopped", 1)))
	require.ErrorContains(t, r.pull(r.member("stopped", clients.Broadcasting), "stopped", nil), noBroadcast)
}

func TestOnlyMembersAndApprovedProducersSendToARetryTopic(t *testing.T) {
	r, ctx := newRig(t)
	require.NoError(t, r.send("old", "T"))
	own, other := r.member("G", clients.Clustering), r.member("H", clients.Clustering)
	_, err := r.opts.Access.Init(ctx, root, "root") // so that other hosts cannot administer
	require.NoError(t, err)
	r.set(Environment{Mode: Controlled})
	const retry = "%RETRY%G"
	require.NoError(t, r.sendAs(own, clients.InnerProducer, retry))
	require.NoError(t, r.sendAs(connection("10.0.0.1"), clients.InnerProducer, retry), "a member's connection to the VIP port")
	require.ErrorContains(t, r.sendAs(other, clients.InnerProducer, retry), "only members of group G")
	require.ErrorContains(t, r.sendAs(connection("10.0.0.9"), clients.InnerProducer, retry), "only members of group G")
	require.ErrorContains(t, r.sendAs(connection("10.0.0.1"), "rogue", retry), "metaq apply producer 'rogue'")
	require.ErrorContains(t, r.sendAs(connection("10.0.0.9"), "metaq-cli", retry), "only members of group G")
	require.ErrorContains(t, r.sendAs(ada, "", retry), "only members of group G")
	require.NoError(t, r.sendAs(root, "", retry))
	require.NoError(t, r.sendAs(other, "old", retry))
}

func TestTheControlCutsOffNoConnectedProducer(t *testing.T) {
	r, ctx := newRig(t)
	r.opts.Producers = func(context.Context) (names []string, _ error) {
		for _, g := range r.b.ProducerGroups() {
			names = append(names, g.Name)
		}
		return names, nil
	}
	r.set(Environment{Mode: Open})
	for _, q := range []Request{request(Producer, "ended", 1), request(Producer, "revoked", 1), request(Topic, "T", 1)} {
		r.is(Approved)(r.Apply(ctx, ada, q))
	}
	r.is(Ended)(r.End(ctx, ada, Producer, "ended"))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	r.is(Ended)(r.End(ctx, root, Producer, "revoked"))
	open, closed, names := connection("10.0.0.1"), connection("10.0.0.2"), []string{"ended", "shop", "shop.eu"}
	for _, name := range append(names, "revoked") { // none of them has sent a heartbeat
		require.NoError(t, r.sendAs(open, name, "T"))
	}
	require.NoError(t, r.sendAs(closed, "shop", "T"))
	require.Contains(t, r.b.ProducerGroups(), clients.ProducerGroup{Name: "shop", Members: 2, Messages: 2, Bytes: 2})
	require.NoError(t, r.sendAs(closed, "nightly", "T"))
	r.b.Disconnect(closed)

	r.set(Environment{Mode: Controlled})
	for _, name := range names {
		require.NoError(t, r.sendAs(open, name, "T"))
	}
	require.ErrorContains(t, r.sendAs(open, "revoked", "T"), "no longer approved")
	require.ErrorContains(t, r.sendAs(connection("10.0.0.2"), "nightly", "T"), "is not approved")
}
