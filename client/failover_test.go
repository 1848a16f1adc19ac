package client_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// midway is an application in the middle of its work with a cluster. Each method is a scenario: it begins, and gives what is to be done after a failure.
type midway struct {
	t     *testing.T
	ctx   context.Context
	nodes *metaqtest.Cluster
}

// startMidway starts a cluster with small buffers: there are many at a time.
func startMidway(t *testing.T, shards string) midway {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	return midway{t, ctx, metaqtest.StartCluster(t, metaqtest.Setting("shards", shards), metaqtest.Setting("ring-bytes", "4MiB"),
		metaqtest.Setting("segment-bytes", "1MiB"), metaqtest.Setting("max-message-bytes", "64KiB"))}
}

// client has connections of its own: no scenario finds the new leader for another one.
func (w midway) client() *client.Client {
	c := must(client.New(w.nodes.Addr(), client.WithLogger(nil), client.WithTimeout(5*time.Second), client.WithIntervals(time.Hour, time.Hour)))
	w.t.Cleanup(func() { c.Close() })
	require.Eventually(w.t, func() bool { return c.Ping(w.ctx) == nil }, time.Minute, time.Millisecond)
	return c
}

// producer sends to a new topic.
func (w midway) producer(topic string, opts ...client.ProducerOption) *client.Producer {
	w.nodes.CreateTopic(topic, 1, "dedup=unique-key")
	return must(w.client().Producer(append(opts, client.ProducerGroup(topic), client.Retries(100))...))
}

func (w midway) send(p *client.Producer, m client.Message) client.Sent {
	sent, err := p.Send(w.ctx, &m)
	require.NoError(w.t, err)
	return sent
}

func (w midway) requireBodies(topic string, want ...string) {
	var bodies []string
	for _, m := range w.nodes.Messages(topic) {
		bodies = append(bodies, string(m.Body))
	}
	require.ElementsMatch(w.t, want, bodies, topic)
}

func (w midway) duplicates() func() {
	p, m := w.producer("once"), client.Message{Topic: "once", ID: "order-7", Body: []byte("paid")}
	first := w.send(p, m)
	return func() {
		require.Equal(w.t, first.Offset, w.send(p, m).Offset)
		w.requireBodies("once", "paid")
	}
}

func (w midway) offsets() func() {
	p, c := w.producer("read"), w.client()
	for _, body := range []string{"a", "b"} {
		w.send(p, client.Message{Topic: "read", Body: []byte(body)})
	}
	opts := []client.ConsumerOption{client.Subscribe("read", ""), client.FromFirst(), client.ManualCommit()}
	first := puller(w.t, c, "readers", opts...)
	require.Equal(w.t, "a", string(must(first.Poll(w.ctx, 1))[0].Body))
	require.NoError(w.t, first.Commit(w.ctx))
	require.NoError(w.t, first.Close())
	return func() {
		second := puller(w.t, c, "readers", opts...)
		require.Equal(w.t, "b", string(must(second.Poll(w.ctx, 1))[0].Body))
		require.NoError(w.t, second.Commit(w.ctx))
		w.nodes.WaitLag("readers", "read", 0)
	}
}

func (w midway) timers() func() {
	p := w.producer("later")
	later := func(body string) string {
		return w.send(p, client.Message{Topic: "later", Body: []byte(body), Delay: time.Hour}).Handle
	}
	later("kept")
	before, after := later("recalled before"), later("recalled after")
	require.NoError(w.t, p.Recall(w.ctx, before))
	return func() {
		require.NoError(w.t, p.Recall(w.ctx, after))
		w.requireBodies("later")
	}
}

func (w midway) transactions() func() {
	p := w.producer("decided", client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Undecided }))
	begun, decide, ended := make(chan bool), make(chan struct{}), make(chan error, 2)
	for body, outcome := range map[string]error{"committed": nil, "rolled back": io.EOF} {
		go func() {
			_, err := p.SendInTransaction(w.ctx, &client.Message{Topic: "decided", Body: []byte(body)}, func(context.Context, string) error {
				begun <- true
				<-decide
				return outcome
			})
			if errors.Is(err, outcome) {
				err = nil
			}
			ended <- err
		}()
		await(w.t, begun)
	}
	return func() {
		close(decide)
		require.NoError(w.t, errors.Join(<-ended, <-ended))
		w.requireBodies("decided", "committed")
	}
}

func (w midway) pops() func() {
	p := w.producer("popped")
	r := must(w.client().Receiver("poppers", client.Subscribe("popped", ""), client.FromFirst(), client.Invisible(10*time.Minute)))
	pop := func(body string) *client.Delivery {
		w.send(p, client.Message{Topic: "popped", Body: []byte(body)})
		return must(r.Receive(w.ctx, 1))[0]
	}
	require.NoError(w.t, r.Ack(w.ctx, pop("done before")))
	done, undone := pop("done after"), pop("undone")
	return func() {
		require.NoError(w.t, r.Ack(w.ctx, done))
		require.NoError(w.t, r.Extend(w.ctx, undone, 20*time.Minute))
		require.NoError(w.t, r.Close())
	}
}

// replies has a client that only waits: nothing but silence tells it that the leader is gone.
func (w midway) replies() func() {
	asker, c, replied := w.producer("asked"), w.client(), make(chan error, 1)
	go func() {
		_, err := asker.Request(w.ctx, &client.Message{Topic: "asked", Body: []byte("?")})
		replied <- err
	}()
	request := must(puller(w.t, c, "repliers", client.Subscribe("asked", ""), client.FromFirst()).Poll(w.ctx, 1))[0]
	return func() {
		require.NoError(w.t, must(c.Producer()).Reply(w.ctx, request, &client.Message{Body: []byte("!")}))
		require.NoError(w.t, <-replied)
	}
}

func (w midway) topics() func() {
	a, config := must(w.client().Admin(w.ctx)), admin.TopicConfig{ReadQueues: 2, WriteQueues: 2, Perm: admin.PermRead | admin.PermWrite}
	require.NoError(w.t, errors.Join(a.PutTopic(w.ctx, "kept", config), a.PutTopic(w.ctx, "deleted", config), a.DeleteTopic(w.ctx, "deleted")))
	queues := must(a.Route(w.ctx, "kept")).WriteQueues()
	return func() {
		_, _, err := a.Bounds(w.ctx, queues[0])
		require.NoError(w.t, err)
		require.NoError(w.t, a.PutTopic(w.ctx, "new", config))
		require.Len(w.t, must(a.Route(w.ctx, "kept")).WriteQueues(), len(queues))
		_, err = a.Route(w.ctx, "deleted")
		require.ErrorIs(w.t, err, admin.ErrNotThere)
	}
}

func TestWorkGoesOnThroughAChangeOfLeaders(t *testing.T) {
	var all sync.WaitGroup // they mostly wait, so more of them run at once than there are processors
	defer all.Wait()
	for _, c := range []struct {
		name, shards string
		fail         func(*metaqtest.Node)
	}{
		{"killed", "3", (*metaqtest.Node).Kill},
		{"killed with one shard", "1", (*metaqtest.Node).Kill},
		{"vanished", "3", (*metaqtest.Node).Vanish},
		{"stopped", "1", (*metaqtest.Node).Stop},
		{"cut off", "3", (*metaqtest.Node).Partition},
	} {
		all.Go(func() { t.Run(c.name, func(t *testing.T) { startMidway(t, c.shards).play(c.fail) }) })
	}
}

func (w midway) play(fail func(*metaqtest.Node)) {
	t, ctx := w.t, w.ctx
	rests := []func(){w.duplicates(), w.offsets(), w.timers(), w.transactions(), w.pops(), w.replies(), w.topics()}
	fail(w.nodes.Leader("")) // topics with dedup are written to the first shard
	var going sync.WaitGroup
	for _, rest := range rests {
		going.Go(rest)
	}
	going.Wait()
	w.nodes.Advance(time.Hour)
	w.requireBodies("later", "kept")
	again := must(must(w.client().Receiver("poppers", client.Subscribe("popped", ""))).Receive(ctx, 10))
	require.Len(t, again, 1)
	require.Equal(t, "undone", string(again[0].Body))
}

func TestARecallWhoseAnswerIsLostSucceeds(t *testing.T) {
	w := startMidway(t, "1")
	p := w.producer("T")
	m := client.Message{Topic: "T", Body: []byte("x"), Delay: time.Hour}
	lost := metaqtest.Fault{Request: protocol.ReqRecallMessage, Times: 1, Reset: true}
	handle := w.send(p, m).Handle
	w.nodes.Inject(lost)
	require.NoError(t, p.Recall(w.ctx, handle))

	w.send(p, m)
	a := must(w.client().Admin(w.ctx))
	timers, _, err := a.Timers(w.ctx, "T", 10)
	require.NoError(t, err)
	require.Len(t, timers, 1)
	w.nodes.Inject(lost)
	require.NoError(t, a.RecallTimer(w.ctx, timers[0]))
	w.nodes.Advance(time.Hour)
	w.requireBodies("T")
}
