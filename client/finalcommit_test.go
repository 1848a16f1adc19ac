package client_test

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// resetConn refuses writes once the server has restarted, as a connection does whose reset nobody has read yet.
type resetConn struct {
	net.Conn
	opened   int32
	restarts *atomic.Int32
}

func (c resetConn) Write(b []byte) (int, error) {
	if c.restarts.Load() != c.opened {
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(b)
}

func TestTheFinalCommitSurvivesAConnectionThatWasReset(t *testing.T) {
	t.Parallel()
	srv := metaqtest.Start(t)
	srv.CreateTopic("T", 1)
	var restarts atomic.Int32
	c := connect(t, srv.Addr(), client.WithLogger(nil), client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return resetConn{conn, restarts.Load(), &restarts}, err
	}))
	handling, handled := make(chan struct{}), make(chan struct{})
	k, err := c.Consumer("G", func(context.Context, *client.Delivery) error {
		close(handling)
		<-handled
		return nil
	}, client.Subscribe("T", ""), client.FromFirst(), client.CommitEvery(time.Hour))
	require.NoError(t, err)
	require.NoError(t, k.Ready(within(t)))
	srv.Send(metaqtest.Message{Topic: "T", Body: []byte("last")})
	<-handling
	srv.WaitLag("G", "T", 1)
	restarts.Add(1)
	close(handled)
	require.NoError(t, k.Close())
	srv.WaitLag("G", "T", 0)
}
