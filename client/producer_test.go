package client_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/metaqtest"
)

func TestTheMessageIsTheCallersAgain(t *testing.T) {
	for name, opts := range map[string][]client.ProducerOption{
		"sent again": nil, "lingering": {client.Linger(time.Hour, 1<<20)}, "not worth compressing": {client.Compress(client.ZLIB, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			srv := serverWith(t, 1)
			srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Times: 2, Code: int(protocol.RespSystemBusy)})
			o := &diary{}
			p := producer(t, quiet(t, srv.Addr(), client.WithObserver(o)), append(opts, client.ProducerGroup("P"))...)
			m, topics := toT("?"), make(chan string, 2)
			for _, b := range []byte("ab") {
				m.Body[0] = b
				p.SendAsync(within(t), m, func(s client.Sent, _ error) { topics <- s.Queue.Topic })
			}
			m.Topic, m.Body[0] = "other", '!'
			p.Close()
			require.ElementsMatch(t, []string{"a", "b"}, bodiesIn(srv, "T"))
			require.ElementsMatch(t, []string{"sent a by P ok", "sent b by P ok"}, o.lines)
			require.Equal(t, "TT", <-topics+<-topics)
		})
	}
}

func TestACancelledSendLingersWithItsOwnBody(t *testing.T) {
	srv := serverWith(t, 1)
	inVirtualTime(t, srv, func(t *testing.T, v *virtual) {
		p := producer(t, v.connect(t), client.Linger(time.Hour, 1<<20))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		m := toT("meant")
		_, err := p.Send(ctx, m)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		clear(m.Body)
		p.Close()
	})
	require.Equal(t, []string{"meant"}, bodiesIn(srv, "T"))
}

func TestACallbackMaySendAndWait(t *testing.T) {
	for name, opts := range map[string][]client.ProducerOption{"plain": nil, "lingering": {client.Linger(time.Millisecond, 1<<20)}} {
		t.Run(name, func(t *testing.T) {
			srv := serverWith(t, 1)
			p := producer(t, quiet(t, srv.Addr()), append(opts, client.MaxInFlight(1<<20, 1))...)
			send(t, p, "T", "a")
			ctx, result := within(t), make(chan error, 1)
			p.SendAsync(ctx, toT("b"), func(_ client.Sent, first error) {
				_, single := p.Send(ctx, toT("c"))
				_, batch := p.SendBatch(ctx, []*client.Message{toT("d"), toT("e")})
				inner := make(chan error)
				p.SendAsync(ctx, toT("f"), func(_ client.Sent, err error) { inner <- err })
				result <- errors.Join(first, single, batch, <-inner)
			})
			require.NoError(t, await(t, result))
			require.Equal(t, []string{"a", "b", "c", "d", "e", "f"}, bodiesIn(srv, "T"))
		})
	}
}

func TestChainsOfCallbacksInAFullProducer(t *testing.T) {
	const chains, length = 20, 50
	srv := serverWith(t, 1)
	p := producer(t, quiet(t, srv.Addr()), client.MaxInFlight(1<<20, chains/2))
	ctx, ends := within(t), make(chan error, chains)
	var step func(left int)
	step = func(left int) {
		p.SendAsync(ctx, toT("link"), func(_ client.Sent, err error) {
			if err != nil || left == 1 {
				ends <- err
				return
			}
			step(left - 1)
		})
	}
	for range chains {
		step(length)
	}
	for range chains {
		require.NoError(t, await(t, ends))
	}
	require.Len(t, srv.Messages("T"), chains*length)
}

func TestCallbacksDoNotPileUpWithoutEnd(t *testing.T) {
	c := quiet(t, serverWith(t, 1).Addr())
	p := producer(t, c, client.MaxInFlight(1<<20, 512), client.FailWhenFull())
	stuck := make(chan struct{})
	defer close(stuck)
	for range 20 {
		var full atomic.Bool
		for range 512 {
			p.SendAsync(t.Context(), toT("x"), func(_ client.Sent, err error) {
				if errors.Is(err, client.ErrFull) {
					full.Store(true)
					return
				}
				<-stuck
			})
		}
		if full.Load() {
			return
		}
		require.Eventually(t, func() bool { return c.Stats().InFlight == 0 }, limit, time.Millisecond)
	}
	require.Fail(t, "the producer takes ever more")
}

func TestARequestLeavesRoomForItsReply(t *testing.T) {
	c := quiet(t, serverWith(t, 1).Addr())
	p := producer(t, c, client.MaxInFlight(1<<20, 1))
	_, err := c.Consumer("G", func(ctx context.Context, d *client.Delivery) error { return p.Reply(ctx, d, toT("pong")) }, client.Subscribe("T", ""))
	require.NoError(t, err)
	reply, err := p.Request(within(t), toT("ping"))
	require.NoError(t, err)
	require.Equal(t, "pong", string(reply.Body))
}

func TestHandlersSendWhileTheClientCloses(t *testing.T) {
	srv := serverWith(t, 1, "in")
	c := quiet(t, srv.Addr())
	p := producer(t, c)
	began, closing, closed := make(chan bool), make(chan bool), make(chan error)
	k, err := c.Consumer("G", func(ctx context.Context, _ *client.Delivery) error {
		close(began)
		<-closing
		late, err := c.Producer(client.ProducerGroup("late"), client.Linger(time.Hour, 1<<20))
		if err == nil {
			late.SendAsync(ctx, &client.Message{Topic: "out", Body: []byte("a")}, nil)
			_, err = p.Send(ctx, &client.Message{Topic: "out", Body: []byte("b")})
		}
		return err
	}, client.Subscribe("T", ""))
	require.NoError(t, err)
	await(t, began)
	go func() { closed <- c.Close() }()
	owns(t, k, 0)
	close(closing)
	require.NoError(t, await(t, closed))
	require.ElementsMatch(t, []string{"a", "b"}, bodiesIn(srv, "out"))
	require.Equal(t, int64(2), c.Stats().Sent)
	srv.WaitLag("G", "T", 0)
}

func TestCloseWritesOneWayMessages(t *testing.T) {
	srv := serverWith(t, 1)
	c := quiet(t, srv.Addr())
	p := producer(t, c)
	for range 100 {
		require.NoError(t, p.SendOneWay(within(t), toT("x")))
	}
	require.NoError(t, c.Close())
	require.Eventually(t, func() bool { return len(srv.Messages("T")) == 100 }, limit, 5*time.Millisecond)
}

func TestSendsWaitForAServerThatIsAway(t *testing.T) {
	t.Parallel()
	srv := serverWith(t, 1)
	dials := make(chan bool, 1<<10)
	c := quiet(t, srv.Addr(), client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials <- true
		return new(net.Dialer).DialContext(ctx, network, addr)
	}))
	ctx, p := within(t), producer(t, c)
	send(t, p, "T", "before")
	srv.RefuseConnections(true)
	srv.DropConnections()

	_, err := producer(t, c, client.ProducerGroup("once"), client.Retries(0)).Send(ctx, toT("no"))
	require.Error(t, err)
	_, err = p.Send(remoting.FailFast(ctx), toT("no"))
	require.Error(t, err)
	require.NoError(t, ctx.Err(), "these two do not wait")
	_, err = producer(t, c, client.ProducerGroup("brief"), client.SendLimit(50*time.Millisecond)).Send(t.Context(), toT("no"))
	require.ErrorIs(t, err, context.DeadlineExceeded)

	results := make(chan error, 3)
	report := func(_ client.Sent, err error) { results <- err }
	go func() { report(p.Send(ctx, toT("sync"))) }()
	p.SendAsync(ctx, toT("async"), report)
	p.SendAsync(ctx, &client.Message{Topic: "new", Body: []byte("no route")}, report)
	for range len(dials) + 5 { // more than there are retries
		await(t, dials)
	}
	srv.RefuseConnections(false)
	for range cap(results) {
		require.NoError(t, await(t, results))
	}
	require.ElementsMatch(t, []string{"before", "sync", "async"}, bodiesIn(srv, "T"))
	require.Equal(t, []string{"no route"}, bodiesIn(srv, "new"))
}

func TestRetriesBoundTheCopiesOfAMessage(t *testing.T) {
	srv := serverWith(t, 1)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Reset: true})
	_, err := producer(t, quiet(t, srv.Addr())).Send(within(t), toT("x"))
	require.Error(t, err)
	require.Len(t, srv.Messages("T"), 3)
}

func TestNobodyWaitsWhileAnAdministratorDials(t *testing.T) {
	srv := serverWith(t, 1)
	var silent atomic.Bool
	hangs := make(chan bool)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if silent.Swap(false) {
			hangs <- true
			<-ctx.Done()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	c := connect(t, srv.Addr(), client.WithDialer(dial), client.WithTimeout(2*limit))
	silent.Store(true)
	ended := make(chan error, 1)
	go func() { _, err := c.Admin(t.Context()); ended <- err }()
	await(t, hangs)
	send(t, producer(t, c), "T", "x")
	_, s := consume(t, c, "G", client.Subscribe("T", ""))
	s.next(t)
	require.Empty(t, ended)
	require.NoError(t, c.Close())
	require.ErrorIs(t, await(t, ended), client.ErrClosed)

	a, err := admin.Connect(within(t), srv.Addr(), admin.Options{Dial: dial, Timeout: 2 * limit})
	require.NoError(t, err)
	defer a.Close()
	_, err = a.Route(within(t), "T") // the server has the connection
	require.NoError(t, err)
	silent.Store(true)
	srv.DropConnections()
	go func() {
		for silent.Load() {
			_, _ = a.Route(t.Context(), "T")
		}
		ended <- nil
	}()
	await(t, hangs)
	_, err = a.Route(within(t), "T")
	require.NoError(t, err)
	require.Empty(t, ended)
}

func TestSendsUnderWayOutliveARestart(t *testing.T) {
	srv := serverWith(t, 1)
	c := quiet(t, srv.Addr())
	ctx, p := within(t), producer(t, c)
	var back atomic.Bool
	results := make(chan error, 4)
	for range cap(results) {
		go func() {
			var err error
			for err == nil && !back.Load() {
				_, err = p.Send(ctx, toT("x"))
			}
			results <- err
		}()
	}
	require.Eventually(t, func() bool { return c.Stats().Sent > 0 }, limit, time.Millisecond)
	srv.Restart()
	back.Store(true)
	for range cap(results) {
		require.NoError(t, await(t, results))
	}
}
