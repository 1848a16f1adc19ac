package client_test

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMembersShareQueues(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("shared", 8)
	ctx := within(t)
	var members [3]*client.Consumer
	for i := range members {
		var err error
		c := connect(t, srv.Addr())
		members[i], err = c.Consumer("team", newSeen().handle, client.Subscribe("shared", ""))
		require.NoError(t, err)
		require.NoError(t, members[i].Ready(ctx))
	}
	counts := func() (n [3]int) {
		for i, m := range members {
			for _, q := range m.Queues() {
				if q.Topic == "shared" {
					n[i]++
				}
			}
		}
		return n
	}
	require.Eventually(t, func() bool {
		n := counts()
		return n[0]+n[1]+n[2] == 8 && min(n[0], n[1], n[2]) >= 2
	}, limit, 5*time.Millisecond, "%v", counts())
	require.NoError(t, members[0].Close())
	require.Eventually(t, func() bool { n := counts(); return n[1] == 4 && n[2] == 4 }, limit, 5*time.Millisecond, "queues of who left go to the others")
}

// Members come and go while messages are sent, and the server is killed in between: nothing is lost, and what comes twice is counted.
func TestNothingIsLost(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("stream", 8)
	ctx := within(t)
	var mu sync.Mutex
	seen := map[string]int{}
	join := func() *client.Client {
		c, err := client.New(srv.Addr(), client.WithTimeout(limit), client.WithLogger(nil))
		require.NoError(t, err)
		_, err = c.Consumer("team", func(_ context.Context, d *client.Delivery) error {
			mu.Lock()
			defer mu.Unlock()
			seen[string(d.Body)]++
			return nil
		}, client.Subscribe("stream", ""), client.FromFirst())
		require.NoError(t, err)
		return c
	}
	stays, goes := join(), join()
	p := producer(t, connect(t, srv.Addr(), client.WithLogger(nil)), client.Retries(1000))
	const n = 600
	for i := range n {
		switch i {
		case 200:
			require.NoError(t, goes.Close())
			goes = join()
		case 400:
			srv.Kill()
		}
		_, err := p.Send(ctx, &client.Message{Topic: "stream", Body: fmt.Append(nil, i)})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { mu.Lock(); defer mu.Unlock(); return len(seen) == n }, limit, 5*time.Millisecond)
	require.NoError(t, goes.Close())
	require.NoError(t, stays.Close())
}

func TestCloseLetsHandlersFinish(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	p := producer(t, c)
	_, err := p.Send(within(t), &client.Message{Topic: "slow", Body: []byte("x")})
	require.NoError(t, err)
	began, finish := make(chan struct{}), make(chan struct{})
	var finished atomic.Bool
	k, err := c.Consumer("slow-group", func(context.Context, *client.Delivery) error {
		close(began)
		<-finish
		finished.Store(true)
		return nil
	}, client.Subscribe("slow", ""), client.FromFirst())
	require.NoError(t, err)
	<-began
	go close(finish)
	require.NoError(t, k.Close())
	require.True(t, finished.Load())
	srv.WaitLag("slow-group", "slow", 0)
}

func TestGraceEndsHandlers(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c)
	_, err := p.Send(within(t), &client.Message{Topic: "slow", Body: []byte("x")})
	require.NoError(t, err)
	began, told := make(chan struct{}), make(chan struct{})
	k, err := c.Consumer("slow-group", func(ctx context.Context, _ *client.Delivery) error {
		close(began)
		<-ctx.Done()
		close(told)
		return ctx.Err()
	}, client.Subscribe("slow", ""), client.FromFirst(), client.Grace(10*time.Millisecond))
	require.NoError(t, err)
	<-began
	require.NoError(t, k.Close())
	<-told
	srv.WaitLag("slow-group", "slow", 1)
}

func TestBroadcastWithProgressFile(t *testing.T) {
	srv := metaqtest.Start(t)
	file := filepath.Join(t.TempDir(), "progress.json")
	p := producer(t, connect(t, srv.Addr()))
	ctx := within(t)
	send := func(text string) {
		_, err := p.Send(ctx, &client.Message{Topic: "news", Body: []byte(text)})
		require.NoError(t, err)
	}
	opts := []client.ConsumerOption{client.Subscribe("news", ""), client.Broadcast(), client.FromFirst()}
	send("one")
	for _, want := range []string{"one", "two"} {
		c := connect(t, srv.Addr())
		kept, other := newSeen(), newSeen()
		_, err := c.Consumer("readers", kept.handle, append(opts, client.ProgressFile(file))...)
		require.NoError(t, err)
		_, err = connect(t, srv.Addr()).Consumer("readers", other.handle, opts...)
		require.NoError(t, err)
		require.Equal(t, want, string(kept.next(t).Body))
		for string(other.next(t).Body) != "one" { // it begins anew each time; queues come in any order
		}
		require.NoError(t, c.Close())
		send("two")
	}
}

func TestDeadLetters(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c)
	for _, text := range []string{"never", "thrice"} {
		_, err := p.Send(within(t), &client.Message{Topic: "bad", Body: []byte(text)})
		require.NoError(t, err)
	}
	var attempts atomic.Int64
	_, err := c.Consumer("strict", func(_ context.Context, d *client.Delivery) error {
		if string(d.Body) == "never" {
			return client.DeadLetter(fmt.Errorf("not for us"))
		}
		attempts.Add(1)
		return fmt.Errorf("no")
	}, client.Subscribe("bad", ""), client.FromFirst(), client.MaxAttempts(3))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		srv.Advance(time.Minute)
		return len(srv.Messages("%DLQ%strict")) == 2
	}, limit, 10*time.Millisecond)
	require.Equal(t, int64(3), attempts.Load())
}

func TestNamespaces(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithNamespace("blue"), client.WithLogger(nil))
	p := producer(t, c)
	sent, err := p.Send(within(t), &client.Message{Topic: "orders", Body: []byte("x")})
	require.NoError(t, err)
	require.Equal(t, "orders", sent.Queue.Topic)
	got := make(chan *client.Delivery, 2)
	_, err = c.Consumer("billing", func(_ context.Context, d *client.Delivery) error {
		got <- d
		if d.Attempt == 1 {
			return client.Later(time.Second)
		}
		return nil
	}, client.Subscribe("orders", ""), client.FromFirst())
	require.NoError(t, err)
	require.Equal(t, "orders", (<-got).Topic)
	require.Eventually(t, func() bool { srv.Advance(time.Second); return len(got) == 1 }, limit, 10*time.Millisecond)
	require.Equal(t, "orders", (<-got).Topic, "a retry has the topic that the application knows")
	require.Len(t, srv.Messages("blue%orders"), 1)
}

// The client that has made a topic with its first message knows no queues of it yet. It asks for them, and does not wait until it looks again.
func TestBroadcastRightAfterTheFirstMessage(t *testing.T) {
	c := connect(t, metaqtest.Start(t).Addr())
	send(t, producer(t, c), "prices", "one")
	k, s := consume(t, c, "caches", client.Subscribe("prices", ""), client.Broadcast(), client.FromFirst())
	require.NoError(t, k.Ready(within(t)))
	require.NotEmpty(t, k.Queues())
	require.Equal(t, "one", string(s.next(t).Body))
}

// Who consumes a topic before anybody sends to it does not wait long for the first message.
func TestConsumerOfATopicToCome(t *testing.T) {
	addr := metaqtest.Start(t).Addr()
	k, s := consume(t, connect(t, addr), "early", client.Subscribe("orders", ""), client.FromFirst())
	requireCause(t, client.ErrNoQueue, k.Ready)
	send(t, producer(t, connect(t, addr)), "orders", "one")
	require.NoError(t, k.Ready(within(t)))
	require.Equal(t, "one", string(s.next(t).Body))
}
