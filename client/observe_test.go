package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// diary notes what it is told.
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (o *diary) note(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, line)
}

type mark struct{}

func outcome(err error) string {
	if err != nil {
		return " failed"
	}
	return " ok"
}

func (o *diary) Sending(_ context.Context, group string, m *client.Message, set func(name, value string)) func(client.Sent, error) {
	set("route", "north")
	return func(_ client.Sent, err error) { o.note("sent " + string(m.Body) + " by " + group + outcome(err)) }
}

func (o *diary) Handling(ctx context.Context, group string, d *client.Delivery) (context.Context, func(error)) {
	return context.WithValue(ctx, mark{}, "seen"), func(err error) { o.note("handled " + string(d.Body) + " by " + group + outcome(err)) }
}

func TestObserversSeeEverything(t *testing.T) {
	o := &diary{}
	c := connect(t, metaqtest.Start(t).Addr(), client.WithObserver(o), client.WithLogger(nil))
	p := producer(t, c, client.ProducerGroup("shop"), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Commit }))
	ctx := within(t)
	message := func(text string) *client.Message { return &client.Message{Topic: "watched", Body: []byte(text)} }
	_, err := p.Send(ctx, message("a"))
	require.NoError(t, err)
	done := make(chan struct{})
	p.SendAsync(ctx, message("b"), func(client.Sent, error) { close(done) })
	<-done
	_, err = p.SendBatch(ctx, []*client.Message{message("c"), message("d")})
	require.NoError(t, err)
	require.NoError(t, p.SendOneWay(ctx, message("e")))
	_, err = p.SendInTransaction(ctx, message("f"), func(context.Context, string) error { return nil })
	require.NoError(t, err)
	_, err = p.Send(ctx, &client.Message{Topic: "%DLQ%nobody", Body: []byte("g")})
	require.Error(t, err)
	_, err = c.Consumer("watchers", func(ctx context.Context, d *client.Delivery) error {
		if d.Property("route") != "north" || ctx.Value(mark{}) != "seen" {
			return client.DeadLetter(errors.New("not marked"))
		}
		if string(d.Body) == "b" {
			panic("b")
		}
		return nil
	}, client.Subscribe("watched", ""), client.FromFirst())
	require.NoError(t, err)
	want := []string{
		"handled a by watchers ok", "handled b by watchers failed", "handled c by watchers ok", "handled d by watchers ok", "handled e by watchers ok",
		"handled f by watchers ok",
		"sent a by shop ok", "sent b by shop ok", "sent c by shop ok", "sent d by shop ok", "sent e by shop ok", "sent f by shop ok", "sent g by shop failed",
	}
	var lines []string
	require.Eventually(t, func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		lines = slices.Sorted(slices.Values(o.lines))
		return len(lines) >= len(want)
	}, limit, 5*time.Millisecond)
	require.Equal(t, want, lines)
}

// tracesOf checks what the tools find of messages that were sent and consumed with traces on.
func tracesOf(t *testing.T, addr string) {
	traced, err := client.New(addr, client.WithTrace(""), client.WithTimeout(limit), client.WithLogger(nil))
	require.NoError(t, err)
	p := producer(t, traced, client.ProducerGroup("shop"))
	topic, group := fresh("traced"), fresh("tracers")
	sent, err := p.Send(within(t), &client.Message{Topic: topic, Body: []byte("x"), Tag: "paid", Keys: []string{"order-1"}})
	require.NoError(t, err)
	s := newSeen()
	_, err = traced.Consumer(group, s.handle, client.Subscribe(topic, ""), client.FromFirst())
	require.NoError(t, err)
	s.next(t)
	require.NoError(t, traced.Close()) // which sends the rest
	a, err := connect(t, addr).Admin(within(t))
	require.NoError(t, err)
	var kinds []string
	require.Eventually(t, func() bool {
		events, err := a.Trace(within(t), []string{"RMQ_SYS_TRACE_TOPIC"}, sent.ID)
		require.NoError(t, err)
		kinds = nil
		for _, e := range events {
			kinds = append(kinds, e.Kind+" "+e.Topic+" "+e.Group)
			if e.Kind != "SubBefore" {
				require.True(t, *e.Success)
			}
		}
		return len(kinds) == 3
	}, limit, 50*time.Millisecond)
	slices.Sort(kinds)
	require.Equal(t, []string{"Pub " + topic + " shop", "SubAfter  " + group, "SubBefore  " + group}, kinds)
}
