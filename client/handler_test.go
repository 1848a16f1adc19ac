package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// batches has a group consume T, and tells each batch as bodies with their attempts.
func batches(c *client.Client, result func(ds []*client.Delivery) error, opts ...client.ConsumerOption) <-chan string {
	got := make(chan string, 100)
	must(c.BatchConsumer("G", func(_ context.Context, ds []*client.Delivery) error {
		var text []byte
		for _, d := range ds {
			text = fmt.Appendf(text, "%s%d", d.Body, d.Attempt)
		}
		got <- string(text)
		return result(ds)
	}, append(opts, client.Subscribe("T", ""), client.FromFirst(), client.CommitEvery(10*time.Millisecond))...))
	return got
}

func allDone([]*client.Delivery) error { return nil }

func TestABatchIsCollectedFromSeveralPulls(t *testing.T) {
	for want, opts := range map[string][]client.ConsumerOption{
		"a1b1c1": {client.BatchSize(3, time.Hour)}, "a1b1": {client.BatchSize(100, time.Hour), client.Buffer(2, 1<<20, 100)},
		"a1": {client.BatchSize(3, time.Millisecond)},
	} {
		srv := serverWith(t, 1)
		c := quiet(t, srv.Addr())
		got := batches(c, allDone, opts...)
		for i := range int64(len(want) / 2) {
			deal(srv, 1, want[2*i:2*i+1])
			require.Eventually(t, func() bool { return c.Stats().Received > i }, limit, time.Millisecond)
		}
		require.Equal(t, want, await(t, got))
		srv.WaitLag("G", "T", 0)
	}
}

func TestWhatFailsOfABatch(t *testing.T) {
	no := errors.New("no")
	for name, tc := range map[string]struct {
		dead   string
		result func(ds []*client.Delivery) error
	}{
		"all":    {"abc", func([]*client.Delivery) error { return no }},
		"panic":  {"abc", func([]*client.Delivery) error { panic(no) }},
		"none":   {"", func([]*client.Delivery) error { return client.BatchError{} }},
		"one":    {"c", func(ds []*client.Delivery) error { slices.Reverse(ds); return client.BatchError{ds[0]: no} }},
		"a copy": {"abc", func(ds []*client.Delivery) error { return client.BatchError{new(*ds[0]): no} }},
	} {
		for _, opt := range []client.ConsumerOption{client.Workers(2), client.Ordered()} {
			t.Run(name, func(t *testing.T) {
				srv := serverWith(t, 1, "a", "b", "c")
				batches(quiet(t, srv.Addr()), tc.result, opt, client.MaxAttempts(1))
				srv.WaitLag("G", "T", 0)
				require.Equal(t, tc.dead, strings.Join(bodiesIn(srv, "%DLQ%G"), ""))
			})
		}
	}
}

func TestNothingPassesAFailureInAnOrderedBatch(t *testing.T) {
	srv := serverWith(t, 1, "a", "b", "c", "d")
	got := batches(quiet(t, srv.Addr()), func(ds []*client.Delivery) error {
		switch {
		case len(ds) == 3:
			return client.BatchError{ds[1]: client.Suspend(0)}
		case ds[0].Attempt == 2:
			return client.Suspend(0)
		}
		return nil
	}, client.Ordered(), client.BatchSize(3, 0))
	for _, want := range []string{"a1b1c1", "b2c1", "b3c2", "d1"} {
		require.Equal(t, want, await(t, got))
	}
	srv.WaitLag("G", "T", 0)
}

func TestABatchGoesOnBehindALostBody(t *testing.T) {
	for _, opt := range []client.ConsumerOption{client.Workers(2), client.Ordered()} {
		srv := serverWith(t, 1, "a")
		srv.Send(metaqtest.Message{Topic: "T", Body: []byte("nowhere"), Properties: map[string]string{"METAQ_BODY": "1"}})
		deal(srv, 1, "b", "c")
		got := batches(quiet(t, srv.Addr()), allDone, opt)
		require.Equal(t, "a1", await(t, got))
		require.Equal(t, "b1c1", await(t, got))
		require.Equal(t, []string{"nowhere"}, bodiesIn(srv, "%DLQ%G"))
	}
}

func TestABodyOfAnotherTypeIsADeadLetter(t *testing.T) {
	srv := serverWith(t, 1, "seven", "7")
	c, got := quiet(t, srv.Addr()), make(chan int, 2)
	handle := client.Typed(json.Unmarshal, func(_ context.Context, _ *client.Delivery, n *int) error { got <- *n; return nil })
	for _, bad := range []client.Handler{client.Typed[int](json.Unmarshal, nil), client.Chain(handle, nil)} {
		_, err := c.Consumer("G", bad, client.Subscribe("T", ""))
		require.ErrorIs(t, err, client.ErrInvalid)
	}
	must(c.Consumer("G", handle, client.Subscribe("T", ""), client.Workers(1)))
	require.Equal(t, 7, await(t, got))
	require.Equal(t, []string{"seven"}, bodiesIn(srv, "%DLQ%G"))
}

func TestStatsCountTheConsumedMessagesOfEachKindOfConsumer(t *testing.T) {
	srv := serverWith(t, 1, "a", "b", "c")
	fail := func(context.Context, *client.Delivery) error { return client.DeadLetter(context.Canceled) }
	unordered, ordered, pulling := quiet(t, srv.Addr()), quiet(t, srv.Addr()), quiet(t, srv.Addr())
	must(unordered.Consumer("U", fail, client.Subscribe("T", ""), client.FromFirst()))
	must(ordered.Consumer("O", fail, client.Subscribe("T", ""), client.FromFirst(), client.Ordered()))
	p := must(pulling.Puller("P", client.Subscribe("T", ""), client.FromFirst()))
	for polled := 0; polled < 3; {
		polled += len(must(p.Poll(within(t), 3)))
	}
	require.NoError(t, p.Commit(within(t)))
	for _, c := range []*client.Client{unordered, ordered, pulling} {
		require.Eventually(t, func() bool { return c.Stats().Consumed == 3 }, limit, 10*time.Millisecond)
	}
}

func TestADeliveryPrintsItself(t *testing.T) {
	c := quiet(t, serverWith(t, 1).Addr())
	must(producer(t, c).Send(within(t), &client.Message{Topic: "T", ID: "id-7", Tag: "paid", Keys: []string{"k"}, Body: []byte("secret")}))
	_, s := consume(t, c, "G", client.Subscribe("T", ""))
	d := s.next(t)
	const want = `message id-7 at T/broker-a/0, offset 0, attempt 1, tag "paid", keys ["k"], 6 bytes`
	require.Equal(t, want+want, fmt.Sprintf("%v%+v", d, *d))
}

func TestBufferTotalBoundsAllQueuesTogether(t *testing.T) {
	const queues, messages, size = 8, 160, 4 << 10
	srv := serverWith(t, queues, slices.Repeat([]string{strings.Repeat("x", size)}, messages)...)
	for total, most := range map[int64]int64{40 * size: 40, 1: queues} {
		c := quiet(t, srv.Addr())
		p := puller(t, c, fmt.Sprint("G", total), client.Subscribe("T", ""), client.BufferTotal(total))
		require.NoError(t, p.Ready(within(t)))
		for done := range int64(messages) {
			polled(t, p, 1)
			require.LessOrEqual(t, c.Stats().Received-done, most)
		}
		require.NoError(t, p.Close())
		srv.WaitLag(fmt.Sprint("G", total), "T", 0)
	}
}

func TestProgressOnServerNeedsTheAttribute(t *testing.T) {
	srv := serverWith(t, 1, "a")
	opts := []client.ConsumerOption{client.Subscribe("T", ""), client.Broadcast(), client.ProgressOnServer(), client.FromFirst()}
	c := quiet(t, srv.Addr())
	_, err := c.Puller("G", opts...)
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "broadcast.progress=server")

	srv.RefuseConnections(true)
	late := puller(t, quiet(t, srv.Addr()), "G", opts...)
	srv.RefuseConnections(false)
	require.Eventually(t, func() bool { return errors.Is(late.Ready(ended()), client.ErrInvalid) }, limit, time.Millisecond)

	config := admin.DefaultGroup()
	config.Attributes = map[string]string{"broadcast.progress": "server"}
	require.NoError(t, must(c.Admin(within(t))).PutGroup(within(t), "G", config))
	require.Equal(t, []string{"a"}, polled(t, late, 1))
	require.NoError(t, late.Close())
	require.Equal(t, []string{"a"}, polled(t, puller(t, c, "G", opts...), 1))
}

func TestACopyOfADeadLetterIsWhatWasSent(t *testing.T) {
	for _, way := range []string{"handled", "ordered", "received"} {
		t.Run(way, func(t *testing.T) {
			srv, ctx := metaqtest.Start(t), within(t)
			c := quiet(t, srv.Addr(), client.WithNamespace("shop"))
			a, p, group := must(c.Admin(ctx)), producer(t, c), admin.DefaultGroup()
			group.RetryMaxTimes = 0
			require.NoError(t, a.PutGroup(ctx, "G", group))
			require.NoError(t, a.PutTopic(ctx, "T", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"dedup": "unique-key"}}))
			m := &client.Message{
				Topic: "T", Body: make([]byte, 8<<10), Tag: "paid", Keys: []string{"k", "l"}, OrderKey: "7", Flag: 3, Properties: map[string]string{"a": "b"},
				Delay: time.Minute,
			}
			m.Properties["INNER_MULTI_DISPATCH"] = "%LMQ%first"
			first := must(p.Send(ctx, m))
			srv.Advance(2 * time.Minute)
			switch way {
			case "handled":
				failing(t, c, "G", "T", client.MaxAttempts(1))
			case "ordered":
				failing(t, c, "G", "T", client.MaxAttempts(2), client.Ordered())
			default:
				receive(t, receiver(t, c, "G", "T"), 1)
				srv.Advance(time.Minute)
			}
			_, dead := consume(t, c, "D", client.Subscribe("%DLQ%G", ""), client.FromFirst())
			letter := dead.next(t)
			again := must(p.Send(ctx, letter.Message()))
			require.Equal(t, int64(1), again.Offset)
			d := must(puller(t, c, "P", client.Subscribe("T", "")).Poll(ctx, 2))[1]
			m.Delay, m.Properties = 0, map[string]string{"a": "b"}
			require.Equal(t, m, d.Message())
			require.NotEqual(t, first.ID, d.ID())
			require.Equal(t, 1, d.Attempt)
			require.Empty(t, d.Property("DLQ_REASON"))
		})
	}
}

func TestADeadLetterGoesBackToItsGroupOnly(t *testing.T) {
	srv, ctx := metaqtest.Start(t), within(t)
	c := quiet(t, srv.Addr(), client.WithNamespace("shop"))
	p := producer(t, c)
	send(t, p, "T", "x")
	attempts := failing(t, c, "G", "T", client.MaxAttempts(1))
	await(t, attempts)
	r := receiver(t, c, "R", "%DLQ%G")
	letter := receive(t, r, 1)[0]
	srv.Advance(time.Minute)
	retried := receive(t, r, 1)[0]
	require.Equal(t, 2, retried.Attempt)
	for _, d := range []*client.Delivery{letter, retried} {
		require.NoError(t, p.Resend(ctx, d))
		require.Equal(t, "T 1", await(t, attempts))
	}
	require.Len(t, srv.Messages("shop%T"), 1)

	require.ErrorIs(t, p.Resend(ctx, &client.Delivery{}), client.ErrInvalid)
	srv.Inject(metaqtest.Fault{Request: protocol.ReqResendDeadLetter, Reset: true})
	other := producer(t, quiet(t, srv.Addr(), client.WithNamespace("shop")))
	require.ErrorIs(t, other.Resend(ctx, letter), client.ErrUncertain)
	p.Close()
	require.ErrorIs(t, p.Resend(ctx, letter), client.ErrClosed)
}
