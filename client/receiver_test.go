package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/metaqtest"
)

func receiver(t *testing.T, c *client.Client, group, topic string, opts ...client.ConsumerOption) *client.Receiver {
	t.Helper()
	r, err := c.Receiver(group, append(opts, client.Subscribe(topic, ""), client.FromFirst())...)
	require.NoError(t, err)
	return r
}

// receive receives so many messages, sorted by their bodies.
func receive(t *testing.T, r *client.Receiver, n int) []*client.Delivery {
	t.Helper()
	return incoming(t, r, n)()
}

// incoming does the same in the background; who wants the messages calls what it gives.
func incoming(t *testing.T, r *client.Receiver, n int) (wait func() []*client.Delivery) {
	t.Helper()
	var all []*client.Delivery
	done := make(chan error, 1)
	go func() {
		for len(all) < n {
			ds, err := r.Receive(within(t), n-len(all))
			if err != nil {
				done <- err
				return
			}
			all = append(all, ds...)
		}
		done <- nil
	}()
	return func() []*client.Delivery {
		t.Helper()
		require.NoError(t, <-done)
		slices.SortFunc(all, func(a, b *client.Delivery) int { return slices.Compare(a.Body, b.Body) })
		return all
	}
}

func bodies(ds []*client.Delivery) (all []string) {
	for _, d := range ds {
		all = append(all, string(d.Body))
	}
	return all
}

// nothing makes sure that no message comes for a while.
func nothing(t *testing.T, r *client.Receiver, d time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	ds, err := r.Receive(ctx, 10)
	require.Empty(t, ds)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func receiving(t *testing.T, addr string) {
	c := connect(t, addr)
	topic := fresh("jobs")
	p := producer(t, c)
	var sent []string
	for i := range 40 {
		sent = append(sent, fmt.Sprintf("%02d", i))
	}
	send(t, p, topic, sent...)
	var r *client.Receiver
	var ds []*client.Delivery
	var err error
	fitting(3*time.Second, func(invisible time.Duration) {
		r = receiver(t, c, fresh("workers"), topic, client.Invisible(invisible))
		ds = receive(t, r, 40)
		err = errors.Join(r.Ack(within(t), ds[:38]...), r.Ack(within(t), ds[1]), r.Later(within(t), ds[38], 0)) // one is acknowledged twice
	})
	require.NoError(t, err)
	require.Equal(t, sent, bodies(ds))
	for _, d := range ds {
		require.Equal(t, 1, d.Attempt)
		require.Equal(t, topic, d.Topic)
	}
	for _, body := range sent[38:] { // the second one comes when the time of the first is nearly over
		d := receive(t, r, 1)[0]
		require.Equal(t, body, string(d.Body))
		require.Equal(t, 2, d.Attempt)
		require.Equal(t, topic, d.Topic)
		require.NoError(t, r.Ack(within(t), d))
	}
	nothing(t, r, time.Second)
}

// What is not acknowledged comes again, with one attempt more each time, until it is a dead letter.
func TestReceivedAgain(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	send(t, producer(t, c), "jobs", "x")
	r := receiver(t, c, "workers", "jobs")
	for attempt := 1; attempt <= 17; attempt++ {
		d := receive(t, r, 1)[0]
		require.Equal(t, attempt, d.Attempt)
		srv.Advance(31 * time.Second)
		require.ErrorIs(t, r.Ack(within(t), d), client.ErrExpired)
	}
	require.Eventually(t, func() bool { return len(srv.Messages("%DLQ%workers")) == 1 }, limit, 5*time.Millisecond)
}

func TestOneReceiptOfManyIsOver(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithNamespace("blue"))
	send(t, producer(t, c), "jobs", "a", "b", "c", "d", "e", "f", "g")
	r := receiver(t, c, "workers", "jobs")
	ds := receive(t, r, 7)
	require.NoError(t, r.Later(within(t), ds[2], 0))
	again := receive(t, r, 1)
	require.Equal(t, "jobs", again[0].Topic)
	err := r.Ack(within(t), ds...)
	require.ErrorIs(t, err, client.ErrExpired)
	require.ErrorContains(t, err, ds[2].ID())
	require.NotContains(t, err.Error(), ds[3].ID())
	require.Equal(t, int64(6), c.Stats().Consumed)
	require.NoError(t, r.Ack(within(t), again...))
	srv.Advance(time.Minute)
	nothing(t, r, 300*time.Millisecond)
}

// Apache's first servers that pop know no acknowledgements of many.
func TestAcknowledgedOneByOne(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	send(t, producer(t, c), "jobs", "a", "b", "c", "d", "e")
	r := receiver(t, c, "workers", "jobs")
	srv.Inject(metaqtest.Fault{Request: protocol.ReqBatchAckMessage, Code: protocol.RespRequestCodeNotSupported})
	require.NoError(t, r.Ack(within(t), receive(t, r, 5)...))
	srv.Advance(time.Minute)
	nothing(t, r, 300*time.Millisecond)
}

func TestTheTimeForAMessageIsChanged(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	send(t, producer(t, c), "jobs", "longer", "shorter")
	r := receiver(t, c, "workers", "jobs")
	ds := receive(t, r, 2)
	require.NoError(t, r.Extend(within(t), ds[0], time.Hour))
	require.NoError(t, r.Later(within(t), ds[1], 10*time.Second))
	nothing(t, r, 100*time.Millisecond)
	srv.Advance(11 * time.Second)
	require.Equal(t, []string{"shorter"}, bodies(receive(t, r, 1)))
	srv.Advance(58 * time.Minute)
	require.Equal(t, []string{"shorter"}, bodies(receive(t, r, 1)))
	require.NoError(t, r.Ack(within(t), ds[0]))
	require.ErrorIs(t, r.Extend(within(t), ds[1], time.Hour), client.ErrExpired)
	require.ErrorIs(t, r.Extend(within(t), ds[0], -1), client.ErrInvalid)
}

// A message is ours for as long as the client renews that, and no longer. An acknowledgement after that is repeated when its answer is lost.
func TestC122RenewedInTheBackground(t *testing.T) {
	inVirtualTime(t, metaqtest.Start(t, metaqtest.StoppedClock()), func(t *testing.T, v *virtual) {
		c := v.connect(t, client.WithTimeout(200*time.Millisecond))
		send(t, producer(t, c), "jobs", "done", "hangs")
		r := receiver(t, c, "workers", "jobs", client.Invisible(time.Second), client.Renew(3*time.Second))
		ds := receive(t, r, 2)
		v.pass(2 * time.Second)
		nothing(t, r, 10*roundTrip)
		v.lose.Store(protocol.ReqAckMessage)
		require.NoError(t, r.Ack(within(t), ds[0]))
		require.Zero(t, v.lose.Load())
		v.pass(600 * time.Millisecond)
		nothing(t, r, 10*roundTrip)
		v.pass(500 * time.Millisecond)
		again := receive(t, r, 1)
		require.Equal(t, []string{"hangs"}, bodies(again))
		require.NoError(t, r.Ack(within(t), again...))
		v.pass(1200 * time.Millisecond)
		nothing(t, r, 10*roundTrip)
	})
}

func TestReceiveGoesOnAfterRestarts(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c, client.Retries(100))
	r := receiver(t, c, "workers", "jobs")
	var before []*client.Delivery
	for i, disturb := range []func(){func() {}, srv.Restart, srv.Kill, srv.DropConnections} {
		came := incoming(t, r, 1)
		disturb()
		send(t, p, "jobs", fmt.Sprint(i))
		require.NoError(t, r.Ack(within(t), before...))
		before = came()
		require.Equal(t, []string{fmt.Sprint(i)}, bodies(before))
	}
	require.NoError(t, r.Ack(within(t), before...))
	srv.Advance(time.Minute)
	nothing(t, r, 300*time.Millisecond)
}

// What comes for calls that were cancelled goes to the next one, as a first attempt; nothing comes for a
// receiver that is closed.
func TestReceiveIsCancelled(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	srv.CreateTopic("jobs", 4)
	r := receiver(t, c, "workers", "jobs", client.Invisible(time.Hour))
	const many = 20 // more than attempts that a message has
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	for range many {
		go func() {
			_, err := r.Receive(ctx, 10)
			done <- err
		}()
	}
	waitsFor(t, srv, many)
	cancel()
	for range many {
		require.ErrorIs(t, <-done, context.Canceled)
	}
	p := producer(t, c)
	_, err := p.SendBatch(within(t), []*client.Message{{Topic: "jobs", Body: []byte("x")}, {Topic: "jobs", Body: []byte("y")}})
	require.NoError(t, err)
	ds := append(receive(t, r, 1), receive(t, r, 1)...) // though who was cancelled wanted more
	require.Equal(t, []string{"x", "y"}, bodies(ds))
	for _, d := range ds {
		require.Equal(t, 1, d.Attempt)
	}
	require.NoError(t, r.Ack(within(t), ds...))
	require.NoError(t, r.Close())
	send(t, p, "jobs", "z")
	r = receiver(t, c, "workers", "jobs")
	require.Equal(t, 1, receive(t, r, 1)[0].Attempt)
}

// waitsFor waits until so many pops of the group workers wait for the topic jobs.
func waitsFor(t *testing.T, srv *metaqtest.Server, n int32) {
	t.Helper()
	k, err := remoting.Dial(t.Context(), srv.Addr(), remoting.ClientOptions{})
	require.NoError(t, err)
	defer func() { k.Close(); <-k.Done() }()
	ask := protocol.Command{Code: protocol.ReqPollingInfo}
	(&protocol.PollingInfoRequest{ConsumerGroup: "workers", Topic: "jobs", QueueId: -1}).Encode(&ask.Ext)
	require.Eventually(t, func() bool {
		a, err := k.Call(t.Context(), &ask)
		require.NoError(t, err)
		var h protocol.PollingInfoResponse
		require.NoError(t, h.Decode(&a.Ext))
		return h.PollingNum == n
	}, limit, time.Millisecond)
}

func TestReceiverIsClosed(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	srv.CreateTopic("jobs", 4)
	send(t, producer(t, c), "jobs", "x")
	r := receiver(t, c, "workers", "jobs")
	ds := receive(t, r, 1)
	done := make(chan error)
	go func() {
		_, err := r.Receive(t.Context(), 10)
		done <- err
	}()
	waitsFor(t, srv, 1)
	require.NoError(t, r.Close())
	require.NoError(t, r.Close())
	require.ErrorIs(t, <-done, client.ErrClosed)
	require.ErrorIs(t, r.Ack(within(t), ds...), client.ErrClosed)
	r = receiver(t, c, "workers", "jobs")
	require.ErrorIs(t, r.Ack(within(t), ds...), client.ErrInvalid, "it was another one's")
	srv.Advance(time.Minute)
	require.Equal(t, []string{"x"}, bodies(receive(t, r, 1)))
}

// Of several topics, any that has something is served, also one that does not exist in the beginning.
func TestReceiveFromSeveralTopics(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	srv.CreateTopic("a", 2)
	srv.CreateTopic("b", 2)
	r, err := c.Receiver("workers", client.Subscribe("a", ""), client.Subscribe("b", "paid || open"), client.SubscribeSQL("c", "price > 10"), client.FromFirst())
	require.NoError(t, err)
	p := producer(t, c)
	for i, m := range []client.Message{{Topic: "a"}, {Topic: "b", Tag: "lost"}, {Topic: "b", Tag: "open"}, {Topic: "c"}, {Topic: "c", Properties: map[string]string{"price": "11"}}, {Topic: "a"}} {
		var came func() []*client.Delivery
		wanted := i != 1 && i != 3
		if wanted {
			came = incoming(t, r, 1)
		}
		m.Body = fmt.Append(nil, i)
		_, err := p.Send(within(t), &m)
		require.NoError(t, err)
		if wanted {
			ds := came()
			require.Equal(t, []string{string(m.Body)}, bodies(ds))
			require.Equal(t, m.Topic, ds[0].Topic)
			require.NoError(t, r.Ack(within(t), ds...))
		}
	}
	nothing(t, r, 100*time.Millisecond)
}

func TestReceiveInOrder(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	srv.CreateTopic("steps", 1)
	send(t, producer(t, c), "steps", "0", "1", "2", "3")
	r := receiver(t, c, "walkers", "steps", client.Ordered())
	srv.Inject(metaqtest.Fault{Request: protocol.ReqPopMessage, Times: 1, Reset: true}) // whoever asks again gets them all the same
	ds := receive(t, r, 2)
	require.Equal(t, []string{"0", "1"}, bodies(ds))
	nothing(t, r, 100*time.Millisecond)
	require.NoError(t, r.Ack(within(t), ds[0]))
	srv.Advance(time.Minute)
	again := receive(t, r, 1)
	require.Equal(t, []string{"1"}, bodies(again))
	require.Equal(t, 2, again[0].Attempt)
	require.NoError(t, r.Ack(within(t), again...))
	require.Equal(t, []string{"2", "3"}, bodies(receive(t, r, 2)))
}

func TestAnOrderedReceiverGetsNothingPastAMessageThatIsNotAcknowledged(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	srv.CreateTopic("steps", 1)
	send(t, producer(t, c), "steps", "0", "1", "2")
	r := receiver(t, c, "walkers", "steps", client.Ordered(), client.Invisible(time.Hour))
	require.Len(t, receive(t, r, 3), 3)
	srv.Advance(2 * time.Hour) // the server repeats all three, also to a call that wants one
	first := receive(t, r, 1)
	nothing(t, r, 100*time.Millisecond)
	require.NoError(t, r.Ack(within(t), first...))
	second := receive(t, r, 1)
	require.Equal(t, []string{"0", "1"}, bodies(append(first, second...)))
	require.NoError(t, r.Later(within(t), second[0], time.Hour))
	nothing(t, r, 100*time.Millisecond)
	srv.Advance(2 * time.Hour)
	require.Equal(t, []string{"1", "2"}, bodies(receive(t, r, 2)))
}

func TestAnOrderedPopOfSeveralQueuesKeepsItsLimitAndTheAttemptsOfEach(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	srv.CreateTopic("steps", 2)
	p := producer(t, c, client.Pick(func(m *client.Message, _ []client.Queue) int { return int(m.Body[0] - 'a') }))
	r := receiver(t, c, "walkers", "steps", client.Ordered(), client.Invisible(time.Hour))
	pop := func(n int) map[string]int {
		srv.Advance(2 * time.Hour)
		deliveries, err := r.Receive(within(t), n)
		require.NoError(t, err)
		attempts := map[string]int{}
		for _, d := range deliveries {
			attempts[string(d.Body)] = d.Attempt
		}
		return attempts
	}
	send(t, p, "steps", "a1", "a2")
	require.Equal(t, map[string]int{"a1": 1, "a2": 1}, pop(4))
	send(t, p, "steps", "b1", "b2")
	require.Equal(t, map[string]int{"a1": 2, "a2": 2, "b1": 1, "b2": 1}, pop(4))
	require.Equal(t, map[string]int{"a1": 3, "a2": 3, "b1": 2, "b2": 2}, pop(4))
	require.Len(t, pop(3), 2, "the batch of the second queue does not fit")
}

func receivingOne(r *client.Receiver) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := r.Receive(ctx, 1)
		return err
	}
}

func TestReceiverSaysWhatIsWrong(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	srv.CreateTopic("jobs", 1)
	for _, opts := range [][]client.ConsumerOption{nil, {client.FromLast()}, {client.Broadcast()}, {client.Invisible(0)}, {client.Renew(-1)}} {
		if opts != nil {
			opts = append(opts, client.Subscribe("jobs", ""))
		}
		_, err := c.Receiver("G", opts...)
		require.ErrorIs(t, err, client.ErrInvalid)
	}
	r, err := c.Receiver("G", client.SubscribeSQL("jobs", "price >"))
	require.NoError(t, err)
	_, err = r.Receive(within(t), 1)
	answer, ok := errors.AsType[*client.ServerError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, "SUBSCRIPTION_PARSE_FAILED", answer.Name)
	requireCause(t, client.ErrNoQueue, receivingOne(receiver(t, c, "H", "nowhere")))
}

func TestReceiverHasRoom(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	send(t, producer(t, c), "jobs", "a", "b", "c")
	r := receiver(t, c, "workers", "jobs", client.Buffer(2, 1, 1))
	ds := receive(t, r, 2)
	requireCause(t, client.ErrFull, receivingOne(r))
	came := incoming(t, r, 1)
	require.NoError(t, r.Ack(within(t), ds[0]))
	require.Len(t, came(), 1)
}

func TestObserversSeeWhatIsReceived(t *testing.T) {
	inVirtualTime(t, metaqtest.Start(t, metaqtest.StoppedClock()), func(t *testing.T, v *virtual) {
		o := &diary{}
		c := v.connect(t, client.WithObserver(o))
		send(t, producer(t, c), "jobs", "a", "b", "c", "d")
		r := receiver(t, c, "workers", "jobs", client.Invisible(time.Second))
		ds := receive(t, r, 4)
		o.lines = nil
		require.NoError(t, r.Ack(within(t), ds[0]))
		require.NoError(t, r.Later(within(t), ds[1], time.Hour))
		require.Equal(t, []string{"handled a by workers ok", "handled b by workers failed"}, o.lines)
		v.pass(1200 * time.Millisecond)
		require.Equal(t, client.Stats{Sent: 4, Received: 4, Consumed: 1, Failed: 3}, c.Stats(), "nobody has acknowledged the others")
	})
}

// Messages of two brokers come together and are acknowledged together. When one broker is away the other's come all the same.
func TestReceiveFromSeveralBrokers(t *testing.T) {
	a := metaqtest.Start(t)
	b := metaqtest.Start(t, metaqtest.Setting("shard", "broker-b"), metaqtest.Setting("nameservers", a.Addr()))
	a.CreateTopic("jobs", 2)
	b.CreateTopic("jobs", 2)
	c := connect(t, a.Addr(), client.WithLogger(nil))
	admin, err := c.Admin(within(t))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		route, err := admin.Route(within(t), "jobs")
		return err == nil && len(route.Brokers) == 2
	}, limit, 10*time.Millisecond)
	p := producer(t, c)
	r := receiver(t, c, "workers", "jobs")
	for range 2 {
		came := incoming(t, r, 4)
		send(t, p, "jobs", "0", "1", "2", "3")
		ds := came()
		require.Equal(t, []string{"0", "1", "2", "3"}, bodies(ds))
		require.NoError(t, r.Ack(within(t), ds...))
	}
	require.NoError(t, r.Close())
	inVirtualTime(t, a, func(t *testing.T, v *virtual) {
		r := receiver(t, v.connect(t), "others", "jobs")
		receive(t, r, 8)
		v.outside(func() {
			b.RefuseConnections(true)
			b.DropConnections()
		})
		for i := range 20 {
			v.outside(func() { a.Send(metaqtest.Message{Topic: "jobs", Body: fmt.Append(nil, i)}) })
			began := time.Now()
			ds := receive(t, r, 1)
			require.LessOrEqual(t, time.Since(began), 10*roundTrip, "nobody waits for the broker that is away")
			require.Equal(t, fmt.Sprint(i), string(ds[0].Body))
			require.NoError(t, r.Ack(within(t), ds...))
		}
	})
}

// A body that cannot be read yet comes later, and the application hears of it.
func TestReceiveBodiesFromAStore(t *testing.T) {
	srv := metaqtest.Start(t)
	store := &shelf{bodies: map[string][]byte{}}
	c := connect(t, srv.Addr(), client.WithLogger(nil), client.WithBodyStore(store))
	send(t, producer(t, c, client.LargeBodies(3)), "jobs", "long")
	store.fail = errors.New("the store is away")
	r := receiver(t, c, "workers", "jobs", client.Invisible(time.Hour))
	_, err := r.Receive(within(t), 10)
	require.ErrorContains(t, err, "the store is away")
	require.Eventually(t, func() bool {
		srv.Advance(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		ds, _ := r.Receive(ctx, 10)
		return len(ds) == 1 && string(ds[0].Body) == "long"
	}, limit, time.Millisecond)
}
