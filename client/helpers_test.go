package client_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

// await gives the next value of a channel.
func await[T any](t *testing.T, ch <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-ch:
	case <-time.After(limit):
		require.FailNow(t, "nothing came")
	}
	return v
}

// quiet connects without a log.
func quiet(t *testing.T, addr string, opts ...client.Option) *client.Client {
	t.Helper()
	return connect(t, addr, append(opts, client.WithLogger(nil))...)
}

// serverWith starts a server with the topic T, and deals bodies out to its queues.
func serverWith(t *testing.T, queues int, bodies ...string) *metaqtest.Server {
	t.Helper()
	srv := metaqtest.Start(t)
	srv.CreateTopic("T", queues)
	deal(srv, queues, bodies...)
	return srv
}

func deal(srv *metaqtest.Server, queues int, bodies ...string) {
	for i, b := range bodies {
		srv.Send(metaqtest.Message{Topic: "T", Queue: i % queues, Body: []byte(b)})
	}
}

// toT is a message for the topic T.
func toT(body string) *client.Message { return &client.Message{Topic: "T", Body: []byte(body)} }

func bodiesIn(srv *metaqtest.Server, topic string) (bodies []string) {
	for _, m := range srv.Messages(topic) {
		bodies = append(bodies, string(m.Body))
	}
	return bodies
}

func puller(t *testing.T, c *client.Client, group string, opts ...client.ConsumerOption) *client.Puller {
	t.Helper()
	p, err := c.Puller(group, opts...)
	require.NoError(t, err)
	return p
}

// polled gives the bodies of the next n messages.
func polled(t *testing.T, p *client.Puller, n int) (bodies []string) {
	t.Helper()
	for len(bodies) < n {
		ds, err := p.Poll(within(t), n-len(bodies))
		require.NoError(t, err)
		for _, d := range ds {
			bodies = append(bodies, string(d.Body))
		}
	}
	return bodies
}

// owns waits until a consumer has so many queues of the topic T.
func owns(t *testing.T, k *client.Consumer, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		return len(slices.DeleteFunc(k.Queues(), func(q client.Queue) bool { return q.Topic != "T" })) == n
	}, limit, time.Millisecond)
}

// tap shows the requests that a client has written.
type tap struct {
	net.Conn
	see func(*protocol.Command)
}

func tapped(see func(*protocol.Command)) client.Option {
	return client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return tap{conn, see}, err
	})
}

func (c tap) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	for len(b) > 0 { // clients write whole frames
		size, _ := protocol.FrameSize(b, len(b))
		var cmd protocol.Command
		if err := cmd.Decode(b[:size]); err != nil {
			return n, err
		}
		c.see(&cmd)
		b = b[size:]
	}
	return n, err
}

// fieldOf gives an option, and a field of each request with a code that its client writes.
func fieldOf(code int32, name string) (client.Option, chan string) {
	values := make(chan string, 1<<12)
	return tapped(func(cmd *protocol.Command) {
		if v, ok := cmd.Ext.Get(name); ok && cmd.Code == code {
			values <- string(v)
		}
	}), values
}

// ended is a context that is over.
func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// sending sends in the background, and gives the error later.
func sending(p *client.Producer, m *client.Message) <-chan error {
	result := make(chan error, 1)
	p.SendAsync(context.Background(), m, func(_ client.Sent, err error) { result <- err })
	return result
}

// must is for calls that prepare a test or look at its result.
func must[T any](v T, err error) T {
	check(err)
	return v
}

// fitting is for steps that have to end within a period of a server whose clock a test cannot stop. It doubles the period until the steps take at most
// half of it, and returns that period.
func fitting(period time.Duration, steps func(period time.Duration)) time.Duration {
	for ; ; period *= 2 {
		began := time.Now()
		steps(period)
		if time.Since(began) <= period/2 {
			return period
		}
	}
}

// requireCause repeats a call that waits until its context ends, until the error also names the cause. Before the client has found the cause, the error has none.
func requireCause(t *testing.T, cause error, call func(context.Context) error) {
	t.Helper()
	for all := within(t); ; {
		ctx, cancel := context.WithTimeout(all, 50*time.Millisecond)
		err := call(ctx)
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded)
		if errors.Is(err, cause) || all.Err() != nil {
			require.ErrorIs(t, err, cause)
			return
		}
	}
}
