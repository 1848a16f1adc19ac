package client_test

import (
	"bytes"
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// onGiveAway is a log that calls a function after a queue was given away, and before its last commit.
type onGiveAway func()

func (f onGiveAway) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("a queue goes to another member")) {
		f()
	}
	return len(line), nil
}

func TestMessagesThatASeekWantedAgainAreNotCommittedWithALostQueue(t *testing.T) {
	t.Parallel()
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 1)
	srv.Send(metaqtest.Message{Topic: "orders"})
	queue := client.Queue{Topic: "orders", Broker: "broker-a"}
	var p *client.Puller
	c, err := client.New(srv.Addr(), client.WithTimeout(limit), client.WithLogger(slog.New(slog.NewTextHandler(onGiveAway(func() {
		require.ErrorIs(t, p.Seek(queue, 0), client.ErrLost)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := p.Poll(over, 1)
		require.ErrorIs(t, err, context.Canceled)
	}), nil))))
	require.NoError(t, err)
	defer c.Close()
	p, err = c.Puller("billing", client.FromFirst())
	require.NoError(t, err)
	require.NoError(t, p.Assign(t.Context(), queue))
	got, err := p.Poll(t.Context(), 1)
	require.NoError(t, err)
	require.Len(t, got, 1)
	require.NoError(t, p.Assign(t.Context()))
	require.NoError(t, p.Close())

	srv.Send(metaqtest.Message{Topic: "orders"})
	next, err := c.Puller("billing", client.FromFirst())
	require.NoError(t, err)
	defer next.Close()
	require.NoError(t, next.Assign(t.Context(), queue))
	got, err = next.Poll(t.Context(), 1)
	require.NoError(t, err)
	require.Zero(t, got[0].Offset)
}
