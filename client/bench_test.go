package client_test

import (
	"context"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

func benchClient(b *testing.B, srv *metaqtest.Server) (*client.Client, *client.Producer) {
	b.Helper()
	b.ReportAllocs() // with those of the server
	srv.CreateTopic("T", 4)
	c, err := client.New(srv.Addr())
	require.NoError(b, err)
	b.Cleanup(func() { c.Close() })
	p, err := c.Producer()
	require.NoError(b, err)
	_, err = p.Send(b.Context(), &client.Message{Topic: "warm"})
	require.NoError(b, err)
	return c, p
}

func BenchmarkSend(b *testing.B) {
	_, p := benchClient(b, metaqtest.Start(b))
	m := toT("x")
	for b.Loop() {
		_, err := p.Send(context.Background(), m)
		check(err)
	}
}

func BenchmarkSendAsyncAndConsume(b *testing.B) {
	sendAsyncAndConsume(b, 4, []string{""})
}

func BenchmarkManyQueues(b *testing.B) {
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	sendAsyncAndConsume(b, 256, keys)
}

func sendAsyncAndConsume(b *testing.B, queues int, keys []string) {
	srv := metaqtest.Start(b)
	c, p := benchClient(b, srv)
	srv.CreateTopic("T", queues)
	var left sync.WaitGroup
	left.Add(b.N)
	k, err := c.Consumer("G", func(context.Context, *client.Delivery) error { left.Done(); return nil }, client.Subscribe("T", ""))
	require.NoError(b, err)
	require.NoError(b, k.Ready(b.Context()))
	m := toT("x")
	b.ResetTimer()
	for i := range b.N {
		m.OrderKey = keys[i%len(keys)]
		p.SendAsync(context.Background(), m, func(_ client.Sent, err error) { check(err) })
	}
	left.Wait()
}

// BenchmarkRequest has two clients: one that also consumes reads its connection all the time.
func BenchmarkRequest(b *testing.B) {
	srv := metaqtest.Start(b)
	_, asker := benchClient(b, srv)
	c, p := benchClient(b, srv)
	k, err := c.Consumer("G", func(ctx context.Context, d *client.Delivery) error { return p.Reply(ctx, d, toT("pong")) }, client.Subscribe("T", ""))
	require.NoError(b, err)
	require.NoError(b, k.Ready(b.Context()))
	for b.Loop() {
		_, err := asker.Request(context.Background(), toT("ping"))
		check(err)
	}
}

func BenchmarkSendReceiveAndAck(b *testing.B) {
	c, p := benchClient(b, metaqtest.Start(b))
	r, err := c.Receiver("G", client.Subscribe("T", ""), client.FromFirst())
	require.NoError(b, err)
	m := toT("x")
	for b.Loop() {
		_, err := p.Send(context.Background(), m)
		check(err)
		ds, err := r.Receive(context.Background(), 1)
		check(err)
		check(r.Ack(context.Background(), ds...))
	}
}
