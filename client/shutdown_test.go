package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/metaqtest"
)

func TestFlushWaitsForEarlierMessagesOnly(t *testing.T) {
	srv := serverWith(t, 1)
	p := producer(t, quiet(t, srv.Addr()), client.Linger(time.Hour, 1<<20))
	require.NoError(t, p.Flush(ended()), "there is nothing to wait for")
	var later <-chan error
	p.SendAsync(t.Context(), toT("a"), func(client.Sent, error) {
		require.ErrorIs(t, p.Flush(ended()), context.Canceled, "this callback has not returned")
		later = sending(p, toT("b"))
	})
	require.NoError(t, p.Flush(within(t)))
	require.Equal(t, []string{"a"}, bodiesIn(srv, "T"))
	require.NoError(t, p.Flush(within(t)))
	require.Len(t, later, 1)

	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Code: protocol.RespNoPermission})
	p.SendAsync(t.Context(), toT("c"), nil)
	require.ErrorIs(t, p.Flush(within(t)), client.ErrDenied)
	require.NoError(t, p.Flush(within(t)))
}

func TestManyFlushAtOnce(t *testing.T) {
	p := producer(t, quiet(t, serverWith(t, 1).Addr()), client.Linger(time.Hour, 1<<20))
	ctx, results := within(t), make(chan error)
	for range 8 {
		go func() {
			var err error
			for range 50 {
				result := sending(p, toT("x"))
				err = errors.Join(err, p.Flush(ctx))
				if len(result) == 0 {
					err = errors.New("the callback was not called yet")
				}
			}
			results <- err
		}()
	}
	for range 8 {
		require.NoError(t, await(t, results))
	}
}

func TestFlushWritesOneWayMessages(t *testing.T) {
	srv := serverWith(t, 1)
	p := producer(t, quiet(t, srv.Addr()))
	for range 100 {
		require.NoError(t, p.SendOneWay(within(t), toT("x")))
	}
	require.NoError(t, p.Flush(within(t)))
	srv.DropConnections()
	require.Eventually(t, func() bool { return len(srv.Messages("T")) == 100 }, limit, time.Millisecond)
}

func TestShutdownOfAConsumerCommitsWhatIsDone(t *testing.T) {
	for _, opt := range []client.ConsumerOption{client.Workers(1), client.Ordered()} {
		srv := serverWith(t, 1, "quick", "slow")
		c, slow := quiet(t, srv.Addr()), make(chan bool)
		k := must(c.Consumer("G", func(ctx context.Context, d *client.Delivery) error {
			if d.Offset == 1 {
				slow <- true
				<-ctx.Done()
				close(slow)
			}
			return ctx.Err()
		}, client.Subscribe("T", ""), client.Grace(time.Hour), client.CommitEvery(time.Hour), opt))
		await(t, slow)
		require.ErrorIs(t, k.Shutdown(ended()), context.Canceled)
		await(t, slow)
		require.NoError(t, k.Close())
		require.Equal(t, int64(1), must(must(c.Admin(within(t))).Offsets(within(t), "G", "T"))[0].Committed)
		require.NoError(t, puller(t, c, "P").Shutdown(within(t)))
		require.NoError(t, receiver(t, c, "R", "T").Shutdown(within(t)))
	}
}

func TestShutdownOfAProducerEndsItsWaiting(t *testing.T) {
	srv := serverWith(t, 1)
	c := quiet(t, srv.Addr())
	p, asked := producer(t, c, client.SendLimit(time.Hour)), make(chan error)
	go func() { _, err := p.Request(t.Context(), toT("anybody?")); asked <- err }()
	require.Eventually(t, func() bool { return c.Stats().Sent == 1 }, limit, time.Millisecond)
	srv.RefuseConnections(true)
	srv.DropConnections()
	result := sending(p, toT("x"))
	require.ErrorIs(t, p.Shutdown(ended()), context.Canceled)
	require.ErrorIs(t, await(t, result), client.ErrClosed)
	require.ErrorIs(t, await(t, asked), client.ErrClosed)
}

func TestShutdownOfAClientWaitsForNeitherServersNorHandlers(t *testing.T) {
	srv := serverWith(t, 1)
	c := must(client.New(srv.Addr(), client.WithTimeout(time.Hour), client.WithLogger(nil)))
	stuck := make(chan bool)
	defer close(stuck)
	k := must(c.Consumer("G", func(context.Context, *client.Delivery) error { <-stuck; <-stuck; return nil }, client.Subscribe("T", ""), client.Grace(time.Hour), client.CommitEvery(time.Hour)))
	owns(t, k, 1)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Lose: true})
	result := sending(producer(t, c), toT("x"))
	stuck <- true
	srv.Inject(metaqtest.Fault{Lose: true})
	require.ErrorIs(t, c.Shutdown(ended()), context.Canceled)
	err := await(t, result)
	require.ErrorIs(t, err, client.ErrClosed)
	require.ErrorIs(t, err, client.ErrUncertain)
	c.Close() // returns, with the error of the commit if that is not over yet
}
