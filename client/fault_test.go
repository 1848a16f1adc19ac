package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

func TestWhatCannotWork(t *testing.T) {
	t.Setenv("NAMESRV_ADDR", "")
	for _, servers := range []string{"", " ; ", "a:b:c"} {
		_, err := client.New(servers)
		require.ErrorIs(t, err, client.ErrInvalid, "%q", servers)
	}
	_, err := client.New("localhost", client.WithTimeout(-1))
	require.ErrorIs(t, err, client.ErrInvalid)

	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	p := producer(t, c)
	ctx := within(t)
	for field, m := range map[string]*client.Message{
		"nil": nil, "Topic": {}, "Tag": {Topic: "T", Tag: "a||b"}, "Keys": {Topic: "T", Keys: []string{"a b"}},
		"Properties": {Topic: "T", Properties: map[string]string{"KEYS": "k"}}, "DelayLevel": {Topic: "T", Delay: time.Second, DelayLevel: 3},
		"SCHEDULE_TOPIC_XXXX": {Topic: "SCHEDULE_TOPIC_XXXX"},
	} {
		_, err := p.Send(ctx, m)
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, field)
	}
	_, err = p.Send(ctx, &client.Message{Topic: "T", Body: make([]byte, 5<<20), Properties: map[string]string{"a": "b"}})
	require.NoError(t, err, "zeros are small when compressed")
	_, err = c.Producer()
	require.ErrorIs(t, err, client.ErrInvalid, "a second producer of the group")
	_, err = c.Consumer("G", nil, client.Subscribe("T", ""))
	require.ErrorIs(t, err, client.ErrInvalid)
	_, err = c.Consumer("G", newSeen().handle)
	require.ErrorContains(t, err, "Subscribe")
}

func TestNobodyThere(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	nobody := ln.Addr().String()
	require.NoError(t, ln.Close())
	c := connect(t, nobody, client.WithLogger(nil))
	p := producer(t, c)
	_, err = p.Send(within(t), &client.Message{Topic: "T"})
	require.ErrorIs(t, err, client.ErrNoServer)
	require.ErrorContains(t, err, nobody)
	k, err := c.Consumer("G", newSeen().handle, client.Subscribe("T", ""))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.Error(t, k.Ready(ctx))
}

// A server that takes connections and says nothing costs the time that the caller gives, not more.
func TestSilence(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	c := connect(t, ln.Addr().String(), client.WithLogger(nil))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = producer(t, c).Send(ctx, &client.Message{Topic: "T"})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

// The machine of a name server vanishes without closing its connections, and its name then stands for another one.
func TestASilentNameServerIsDialledAgain(t *testing.T) {
	srv := metaqtest.Start(t)
	vanished, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer vanished.Close()
	var moved atomic.Bool
	c := connect(t, "names.test:9876", client.WithLogger(nil), client.WithTimeout(time.Second),
		client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == "names.test:9876" {
				addr = map[bool]string{false: vanished.Addr().String(), true: srv.Addr()}[moved.Load()]
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		}))
	a, err := c.Admin(t.Context())
	require.NoError(t, err)
	listBrokers := func() error { _, err := a.Brokers(t.Context()); return err }
	require.ErrorIs(t, c.Ping(t.Context()), client.ErrNoServer)
	require.ErrorIs(t, listBrokers(), context.DeadlineExceeded)
	moved.Store(true)
	require.Eventually(t, func() bool { return c.Ping(t.Context()) == nil && listBrokers() == nil }, time.Minute, time.Millisecond)
}

func TestGarbage(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			conn.Close()
		}
	}()
	c := connect(t, ln.Addr().String(), client.WithLogger(nil))
	_, err = producer(t, c).Send(within(t), &client.Message{Topic: "T"})
	require.ErrorIs(t, err, client.ErrNoServer)
}

// A proxy whose server is gone takes connections and ends them at once. It is not to be overrun by those who try again.
func TestConnectionsThatEndAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var accepted atomic.Int32
		c := quiet(t, pipedNames, client.WithDialer(func(context.Context, string, string) (net.Conn, error) {
			accepted.Add(1)
			near, far := net.Pipe()
			return near, far.Close()
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := producer(t, c, client.Retries(1<<20)).Send(ctx, &client.Message{Topic: "T"})
		require.Error(t, err)
		require.LessOrEqual(t, accepted.Load(), int32(5))
		require.Positive(t, accepted.Load())
	})
}

func TestClosed(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr())
	p := producer(t, c)
	_, err := p.Send(within(t), &client.Message{Topic: "T"})
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.NoError(t, c.Close())
	_, err = p.Send(within(t), &client.Message{Topic: "T"})
	require.ErrorIs(t, err, client.ErrClosed)
	_, err = c.Producer(client.ProducerGroup("other"))
	require.ErrorIs(t, err, client.ErrClosed)
	_, err = c.Consumer("G", newSeen().handle, client.Subscribe("T", ""))
	require.ErrorIs(t, err, client.ErrClosed)
}

func TestSendGoesOnAfterRestarts(t *testing.T) {
	t.Parallel()
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c, client.Retries(100))
	s := newSeen()
	_, err := c.Consumer("G", s.handle, client.Subscribe("T", ""), client.FromFirst())
	require.NoError(t, err)
	for i, disturb := range []func(){func() {}, srv.Restart, srv.Kill, srv.DropConnections} {
		disturb()
		_, err := p.Send(within(t), &client.Message{Topic: "T", Body: []byte{byte('a' + i)}})
		require.NoError(t, err, "disturbance %d", i)
		for string(s.next(t).Body) != string(rune('a'+i)) { // what was not committed before comes again
		}
	}
}

func TestFull(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c, client.MaxInFlight(1<<20, 1), client.FailWhenFull(), client.Linger(time.Hour, 1<<20))
	done := make(chan error, 1)
	p.SendAsync(within(t), &client.Message{Topic: "T"}, func(_ client.Sent, err error) { done <- err })
	_, err := p.Send(within(t), &client.Message{Topic: "T"})
	require.ErrorIs(t, err, client.ErrFull)
	p.Close()
	require.NoError(t, <-done, "what lingers is sent by Close")
}

// TestC240ConsumersComeAndGo starts and stops a consumer a hundred times, of a topic that does not exist: nothing is left of them.
func TestC240ConsumersComeAndGo(t *testing.T) {
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	_, err := producer(t, c).Send(within(t), &client.Message{Topic: "T"}) // all connections are there
	require.NoError(t, err)
	before, handle := ofClients(), newSeen().handle
	for range 100 {
		k, err := c.Consumer("G", handle, client.Subscribe("nowhere", ""))
		require.NoError(t, err)
		require.NoError(t, k.Close())
	}
	require.Eventually(t, func() bool { return ofClients() <= before }, limit, 5*time.Millisecond)
}

// ofClients counts the goroutines that clients have started. The server in this process has some as well, which come and go.
func ofClients() int {
	all := make([]byte, 4<<20)
	all = all[:runtime.Stack(all, true)]
	const ours = "created by github.com/metaqio/metaq/client"
	return bytes.Count(all, []byte(ours+".")) + bytes.Count(all, []byte(ours+"/internal/"))
}

func TestServerErrorsAreTyped(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("max-message-bytes", "64KiB"))
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c, client.Compress(client.NoCompression, 0))
	_, err := p.Send(within(t), &client.Message{Topic: "T", Body: []byte(strings.Repeat("x", 100<<10))})
	answer, ok := errors.AsType[*client.ServerError](err)
	require.True(t, ok, "%v", err)
	require.Equal(t, "MESSAGE_ILLEGAL", answer.Name)
	require.Equal(t, 13, answer.Code)
}

// What a client takes for the queues of a topic before it exists is no longer true when somebody makes it with fewer.
func TestATopicIsMadeWithFewerQueues(t *testing.T) {
	srv := metaqtest.Start(t, metaqtest.Setting("auto-create-topics", "false"))
	c := connect(t, srv.Addr())
	p := producer(t, c)
	send := func(i int) error {
		_, err := p.Send(t.Context(), &client.Message{Topic: "late", OrderKey: fmt.Sprint(i)})
		return err
	}
	for i := range 8 {
		require.ErrorIs(t, send(i), client.ErrNoTopic)
	}
	srv.CreateTopic("late", 1)
	for i := range 8 {
		require.NoError(t, send(i))
	}
	require.Len(t, srv.Messages("late"), 8)
}

// Whoever consumes before there is anything finds the topic when somebody else has made it.
func TestConsumersAreThereBeforeTheTopic(t *testing.T) {
	srv := metaqtest.Start(t)
	s := newSeen()
	k, err := connect(t, srv.Addr(), client.WithLogger(nil)).Consumer("G", s.handle, client.Subscribe("late", ""), client.FromFirst())
	require.NoError(t, err)
	requireCause(t, client.ErrNoQueue, k.Ready)
	send(t, producer(t, connect(t, srv.Addr())), "late", "x")
	require.Equal(t, "x", string(s.next(t).Body))
}
