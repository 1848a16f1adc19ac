package client_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
)

func TestAHandlerEndsItsOwnConsumer(t *testing.T) {
	srv := serverWith(t, 1, "a", "b", "c")
	expiring := func(shutdown func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		return shutdown(ctx)
	}
	endings := map[string]func(*client.Client, *client.Consumer) error{
		"close":           func(_ *client.Client, k *client.Consumer) error { return k.Close() },
		"shutdown":        func(_ *client.Client, k *client.Consumer) error { return expiring(k.Shutdown) },
		"client-close":    func(c *client.Client, _ *client.Consumer) error { return c.Close() },
		"client-shutdown": func(c *client.Client, _ *client.Consumer) error { return expiring(c.Shutdown) },
	}
	one := client.BatchSize(1, 0)
	for kind, opts := range map[string][]client.ConsumerOption{
		"plain": nil, "ordered": {client.Ordered()}, "broadcast": {client.Broadcast()}, "batch": {one}, "batch-ordered": {one, client.Ordered()},
	} {
		for ending, end := range endings {
			group := fmt.Sprint(kind, "-", ending)
			t.Run(group, func(t *testing.T) {
				c, self, ended := quiet(t, srv.Addr()), make(chan *client.Consumer, 1), make(chan error, 3)
				var calls atomic.Int64
				handle := func(context.Context, *client.Delivery) error {
					if calls.Add(1) == 1 {
						ended <- end(c, <-self)
					}
					return nil
				}
				opts := append([]client.ConsumerOption{client.Subscribe("T", ""), client.FromFirst(), client.Workers(1), client.Grace(time.Hour)}, opts...)
				var k *client.Consumer
				if kind == "batch" || kind == "batch-ordered" {
					k = must(c.BatchConsumer(group, func(ctx context.Context, ds []*client.Delivery) error { return handle(ctx, ds[0]) }, opts...))
				} else {
					k = must(c.Consumer(group, handle, opts...))
				}
				self <- k
				require.NoError(t, await(t, ended))
				require.NoError(t, k.Close(), "waits for the end")
				require.EqualValues(t, 1, calls.Load())
				if kind != "broadcast" {
					offsets := must(must(quiet(t, srv.Addr()).Admin(within(t))).Offsets(within(t), group, "T"))
					require.EqualValues(t, 1, offsets[0].Committed, "the handler's message counts")
				}
			})
		}
	}
}

func TestAHandlerThatClosesAnotherConsumerWaitsForIt(t *testing.T) {
	srv := serverWith(t, 1, "a")
	c := quiet(t, srv.Addr())
	opts := []client.ConsumerOption{client.Subscribe("T", ""), client.FromFirst()}
	began, closing, waited := make(chan struct{}), make(chan struct{}), make(chan bool, 1)
	var finished atomic.Bool
	other := must(c.Consumer("other", func(context.Context, *client.Delivery) error {
		close(began)
		<-closing
		finished.Store(true)
		return nil
	}, opts...))
	await(t, began)
	must(c.Consumer("G", func(context.Context, *client.Delivery) error {
		go close(closing)
		waited <- other.Close() == nil && finished.Load() && len(other.Queues()) == 0
		return nil
	}, opts...))
	require.True(t, await(t, waited))
}

// Pullers and receivers have no handler: the loop that holds their messages closes them.
func TestALoopEndsItsPullerOrReceiver(t *testing.T) {
	c := quiet(t, serverWith(t, 1, "a", "b").Addr())
	p := puller(t, c, "pull", client.Subscribe("T", ""), client.FromFirst())
	polled(t, p, 1)
	require.NoError(t, p.Close())
	_, err := p.Poll(within(t), 1)
	require.ErrorIs(t, err, client.ErrClosed)
	for range 20 {
		require.ErrorIs(t, p.Ready(within(t)), client.ErrClosed)
	}

	r := must(c.Receiver("pop", client.Subscribe("T", ""), client.FromFirst(), client.Invisible(time.Hour)))
	require.Len(t, must(r.Receive(within(t), 1)), 1)
	require.NoError(t, r.Close())
	_, err = r.Receive(within(t), 1)
	require.ErrorIs(t, err, client.ErrClosed)
}
