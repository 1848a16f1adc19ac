package dedup_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/metaqtest"
)

// rig is a server with the topics orders and refunds, and one store for all consumers.
type rig struct {
	t     *testing.T
	c     *client.Client
	p     *client.Producer
	store *memory
}

func newRig(t *testing.T) *rig {
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 1)
	srv.CreateTopic("refunds", 1)
	c, err := client.New(srv.Addr(), client.WithTimeout(time.Minute), client.WithLogger(nil))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	p, err := c.Producer()
	require.NoError(t, err)
	return &rig{t, c, p, &memory{state: map[string]string{}}}
}

func (r *rig) send(m *client.Message) (id string) {
	sent, err := r.p.Send(r.t.Context(), m)
	require.NoError(r.t, err)
	return sent.ID
}

// consume starts a group that records under the name G. The result waits for the next message that the group is through with.
func (r *rig) consume(group string, handle client.Handler, opts ...client.ConsumerOption) (next func() *client.Delivery) {
	d, err := dedup.New("G", r.store)
	require.NoError(r.t, err)
	through := make(chan *client.Delivery, 10)
	_, err = r.c.Consumer(group, func(ctx context.Context, m *client.Delivery) error {
		err := d.Handler(handle)(ctx, m)
		if err == nil {
			through <- m
		}
		return err
	}, append(opts, client.FromFirst())...)
	require.NoError(r.t, err)
	return func() *client.Delivery {
		select {
		case m := <-through:
			return m
		case <-time.After(time.Minute):
			require.FailNow(r.t, "no message was handled")
			return nil
		}
	}
}

func (r *rig) requireRecords(want ...string) {
	r.t.Helper()
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	require.ElementsMatch(r.t, want, slices.Collect(maps.Keys(r.store.state)))
}

func succeed(context.Context, *client.Delivery) error { return nil }

func TestAChosenIDCountsInTheTopicOfItsFirstAttempt(t *testing.T) {
	r := newRig(t)
	next := r.consume("G", func(_ context.Context, m *client.Delivery) error {
		if m.Attempt == 1 {
			return client.Later(time.Millisecond)
		}
		return nil
	}, client.Subscribe("orders", ""), client.Subscribe("refunds", ""))
	for _, topic := range []string{"orders", "refunds"} {
		r.send(&client.Message{Topic: topic, ID: "1001"})
		require.Equal(t, 2, next().Attempt)
	}
	r.requireRecords("G/1001", "G@/1001", "G@orders/1001", "G@refunds/1001")
}

func TestAParkedCopyIsANewMessage(t *testing.T) {
	r := newRig(t)
	next := r.consume("G", succeed, client.Subscribe("orders", ""))
	first := r.send(&client.Message{Topic: "orders"})
	parked := next().Message()
	parked.Delay = time.Millisecond
	second := r.send(parked)
	next()
	r.requireRecords("G/"+first, "G/"+second)
}

func TestAnOrderedConsumerGivesUp(t *testing.T) {
	r := newRig(t)
	r.send(&client.Message{Topic: "orders", ID: "bad"})
	good := r.send(&client.Message{Topic: "orders"})
	r.consume("G", func(_ context.Context, m *client.Delivery) error {
		if m.ID() == "bad" {
			return client.DeadLetter(errors.New("never"))
		}
		return nil
	}, client.Subscribe("orders", ""), client.Ordered())()
	r.requireRecords("G/" + good)

	r.consume("repair", succeed, client.Subscribe("%DLQ%G", ""))()
	r.requireRecords("G/"+good, "G/bad", "G@/bad", "G@orders/bad")
}
