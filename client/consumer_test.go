package client_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
)

func TestPauseHoldsWhatComesLater(t *testing.T) {
	for _, when := range []string{"before any queue", "while pulls wait", "before more queues"} {
		t.Run(when, func(t *testing.T) {
			srv := serverWith(t, 2)
			srv.RefuseConnections(when == "before any queue")
			c := quiet(t, srv.Addr())
			k, s := consume(t, c, "G", client.Subscribe("T", ""), client.FromFirst())
			other := quiet(t, srv.Addr())
			switch when {
			case "while pulls wait":
				owns(t, k, 2)
			case "before more queues":
				second, _ := consume(t, other, "G", client.Subscribe("T", ""), client.FromFirst())
				owns(t, second, 1)
				owns(t, k, 1)
			}
			k.Pause()
			srv.RefuseConnections(false)
			require.NoError(t, other.Close())
			owns(t, k, 2)
			deal(srv, 2, "a", "b")
			polled(t, puller(t, c, "witness", client.Subscribe("T", "")), 2) // later, over the same connection
			require.Equal(t, int64(2), c.Stats().Received)
			require.Empty(t, s.got)
			k.Resume()
			require.Equal(t, []string{"a", "b"}, s.take(t, 2))
		})
	}
}

// failing has a group fail, and tells topic and number of each attempt.
func failing(t *testing.T, c *client.Client, group, topic string, opts ...client.ConsumerOption) <-chan string {
	t.Helper()
	attempts := make(chan string, 100)
	_, err := c.Consumer(group, func(_ context.Context, d *client.Delivery) error {
		attempts <- fmt.Sprint(d.Topic, " ", d.Attempt)
		return client.Later(0)
	}, append(opts, client.Subscribe(topic, ""), client.FromFirst())...)
	require.NoError(t, err)
	return attempts
}

func attemptsAtDeadLetters(t *testing.T, addr string) {
	c, topic := quiet(t, addr), fresh("poison")
	text := strings.Repeat("compressed ", 1000)
	p := producer(t, c, client.ProducerGroup(fresh("bank")), always(client.Undecided))
	_, err := p.SendInTransaction(within(t), &client.Message{Topic: topic, Body: []byte(text)}, func(context.Context, string) error { return nil })
	require.NoError(t, err)
	for _, opts := range [][]client.ConsumerOption{{client.Ordered()}, nil} {
		group := fresh("tasters")
		attempts := failing(t, c, group, topic, append(opts, client.MaxAttempts(2))...)
		require.Equal(t, topic+" 1", await(t, attempts))
		require.Equal(t, topic+" 2", await(t, attempts))
		topic = "%DLQ%" + group
	}
	_, s := consume(t, c, fresh("last"), client.Subscribe(topic, ""), client.FromFirst())
	d := s.next(t)
	require.Equal(t, 1, d.Attempt)
	require.Equal(t, text, string(d.Body))
}

func TestADeadLetterTellsTheAttemptsOfItsGroup(t *testing.T) {
	t.Parallel()
	srv := serverWith(t, 1, "x")
	c, topic := quiet(t, srv.Addr()), "T"
	for i, opts := range [][]client.ConsumerOption{{client.Ordered()}, nil, nil} {
		n := 3 - i
		group := fmt.Sprint("G", n)
		attempts := failing(t, c, group, topic, append(opts, client.MaxAttempts(n))...)
		topic = "%DLQ%" + group
		ds, err := receiver(t, c, "R"+group, topic).Receive(within(t), 1)
		require.NoError(t, err)
		d := ds[0]
		require.Len(t, attempts, n)
		require.Equal(t, fmt.Sprint(n), d.Property("DLQ_ATTEMPTS"))
		require.Equal(t, "MAX_ATTEMPTS", d.Property("DLQ_REASON"))
		require.Equal(t, 1, d.Attempt)
	}
}

func TestFixedQueuesHaveRetries(t *testing.T) {
	t.Parallel()
	c := quiet(t, serverWith(t, 1).Addr())
	q := send(t, producer(t, c), "T", "x")[0].Queue
	attempts := failing(t, c, "G", "T", client.BalanceBy(client.Fixed(q)), client.MaxAttempts(math.MaxInt))
	require.Equal(t, "T 1", await(t, attempts))
	require.Equal(t, "T 2", await(t, attempts))
}

func TestAReceiverOfDeadLettersHasAttemptsOfItsOwn(t *testing.T) {
	srv := serverWith(t, 1, "x")
	c := quiet(t, srv.Addr())
	failing(t, c, "G", "T", client.Ordered(), client.MaxAttempts(17)) // all that a group has by default
	r := receiver(t, c, "R", "%DLQ%G")
	for want := 1; want <= 2; want++ {
		require.Equal(t, want, receive(t, r, 1)[0].Attempt)
		srv.Advance(time.Minute)
	}
}
