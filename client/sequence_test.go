package client_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
	"github.com/metaqio/metaq/metaqtest"
)

// start sends n messages, and does not wait for them.
func (b *burster) start(n int) {
	for range n {
		b.send(b.t.Context(), b.message())
	}
}

// requireInOrder waits for all messages, and checks that each is stored, and that the first copies of each key are in order.
func (b *burster) requireInOrder(stored func(topic string) []metaqtest.Message) {
	b.t.Helper()
	require.NoError(b.t, b.Flush(within(b.t)))
	seen, byKey := map[string]bool{}, map[string][]string{}
	for _, m := range stored(b.topic) {
		if name, key := string(m.Body), m.Properties[message.PropertyShardingKey]; !seen[name] {
			seen[name], byKey[key] = true, append(byKey[key], name)
		}
	}
	require.Len(b.t, seen, b.count-len(b.errs))
	for _, names := range byKey {
		require.True(b.t, slices.IsSorted(names), "%v", names)
	}
}

// eachWayToSend runs a test with single requests and merged batches, and with those of Linger.
func eachWayToSend(t *testing.T, test func(t *testing.T, opts ...client.ProducerOption)) {
	t.Run("at once", func(t *testing.T) { test(t) })
	t.Run("lingering", func(t *testing.T) { test(t, client.Linger(time.Millisecond, 1<<10)) })
}

func TestANewClientKeepsTheOrderOfAKey(t *testing.T) {
	eachWayToSend(t, func(t *testing.T, opts ...client.ProducerOption) {
		srv := serverWith(t, 4)
		b := newBurster(t, srv.Addr(), append(opts, client.Retries(0))...)
		for _, b.topic = range []string{"T", "made-by-its-first-message"} {
			b.count = 0
			b.start(300)
			b.requireInOrder(srv.Messages)
			require.Empty(t, b.errs)
		}
	})
}

func TestTheOrderOfAKeyOutlivesConnections(t *testing.T) {
	eachWayToSend(t, func(t *testing.T, opts ...client.ProducerOption) {
		srv := serverWith(t, 2)
		b := newBurster(t, srv.Addr(), append(opts, client.Retries(100))...)
		b.burst(300)
		for range 3 {
			b.start(200)
			srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Reset: true, Times: 1})
			b.start(200)
			srv.RefuseConnections(true)
			srv.DropConnections()
			b.start(200)
			srv.RefuseConnections(false)
			b.requireInOrder(srv.Messages)
		}
		require.Empty(t, b.errs)
	})
}

func TestTheOrderOfAKeyOutlivesALeader(t *testing.T) {
	nodes := metaqtest.StartCluster(t)
	nodes.CreateTopic("T", 2)
	b := newBurster(t, nodes.Addr(), client.Retries(100))
	b.untilMerged()
	b.start(300)
	nodes.Leader(nodes.Shards()[0]).Kill()
	b.start(300)
	b.requireInOrder(nodes.Messages)
	require.Empty(t, b.errs)
}

func TestRefusedMessagesAreRepeatedInOrder(t *testing.T) {
	srv := serverWith(t, 1)
	b := newBurster(t, srv.Addr(), client.Retries(1000))
	b.untilMerged()
	undo := srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespSystemBusy})
	b.start(100)
	require.Eventually(t, func() bool { return b.client.Stats().Resent > 0 }, limit, time.Millisecond, "the oldest is repeated when all have their answers")
	b.start(100)
	undo()
	b.requireInOrder(srv.Messages)
	require.Empty(t, b.errs)
}

func TestNoMessageOvertakesOneThatARateLimitHasRefused(t *testing.T) {
	eachWayToSend(t, func(t *testing.T, opts ...client.ProducerOption) {
		srv := metaqtest.Start(t)
		srv.CreateTopic("T", 1, "limit.messages=200")
		b := newBurster(t, srv.Addr(), append(opts, client.Retries(1000))...)
		pace := time.Tick(10 * time.Millisecond)
		for range 100 { // 800 a second, so that the limit refuses some and would take later ones
			b.start(8)
			<-pace
		}
		b.requireInOrder(srv.Messages)
		require.Empty(t, b.errs)
		require.Positive(t, b.client.Stats().Resent)
	})
}

// heldBurster has sent one message and lost its connection. It gets no new one before connect is called.
func heldBurster(t *testing.T, srv *metaqtest.Server, opts ...client.ProducerOption) (b *burster, connect func()) {
	var away atomic.Bool
	dials, open := make(chan bool, 1<<10), make(chan struct{})
	b = newBursterThrough(t, srv.Addr(), func(ctx context.Context, network, addr string) (net.Conn, error) {
		if away.Load() {
			dials <- true
			select {
			case <-open:
			case <-ctx.Done():
			}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}, nil, opts...)
	b.burst(1)
	away.Store(true)
	srv.DropConnections()
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-dials; cancel() }()
	_, err := producer(t, b.client, client.ProducerGroup("other")).Send(ctx, toT("notices the loss"))
	require.Error(t, err)
	return b, func() { close(open) }
}

func TestAHeldMessageFailsAloneAndInTime(t *testing.T) {
	srv := serverWith(t, 1)
	b, connect := heldBurster(t, srv)
	b.start(10)
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	b.SendAsync(ctx, &client.Message{Topic: "T", OrderKey: "0", Body: []byte("cancelled")}, func(_ client.Sent, err error) { failed <- err })
	b.start(10)
	cancel()
	err := await(t, failed)
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, client.ErrUncertain)

	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespMessageIllegal, Times: 1})
	connect()
	b.requireInOrder(srv.Messages)
	require.Len(t, b.errs, 1)
	require.ErrorIs(t, b.errs["000002"], client.ErrRefused)
	require.Zero(t, b.client.Stats().InFlight)
}

func TestALingeringBatchThatIsSplitKeepsItsPlace(t *testing.T) {
	srv := serverWith(t, 1)
	b, connect := heldBurster(t, srv, client.Linger(time.Hour, 1<<10))
	b.start(100)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespMessageIllegal, Times: 1})
	connect()
	b.requireInOrder(srv.Messages)
	require.Empty(t, b.errs)
}

func TestRetriesBoundTheCopiesOfOrderedMessages(t *testing.T) {
	srv := serverWith(t, 1)
	b := newBurster(t, srv.Addr())
	b.burst(1)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Reset: true})
	b.burst(2)
	require.Len(t, b.errs, 2)
	copies := map[string]int{}
	for _, body := range bodiesIn(srv, "T") {
		copies[body]++
	}
	require.Equal(t, 3, copies["000002"])
	require.LessOrEqual(t, copies["000003"], 3)
}

func TestAKeyWaitsForTheRouteOfItsTopic(t *testing.T) {
	srv := serverWith(t, 1)
	srv.CreateTopic("U", 1)
	dials := make(chan bool, 1<<10)
	b := newBursterThrough(t, srv.Addr(), func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials <- true
		return new(net.Dialer).DialContext(ctx, network, addr)
	}, nil)
	b.burst(1)
	srv.RefuseConnections(true)
	srv.DropConnections()
	b.topic, b.count = "U", 0
	started := make(chan bool)
	go func() { b.start(100); started <- true }()
	for range len(dials) + 2 {
		await(t, dials)
	}
	srv.RefuseConnections(false)
	await(t, started)
	b.requireInOrder(srv.Messages)
	require.Empty(t, b.errs)
}
