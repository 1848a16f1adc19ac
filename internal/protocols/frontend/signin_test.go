package frontend

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// lateClose is a connection whose reader runs before Close takes effect.
type lateClose struct {
	net.Conn
}

func (c lateClose) Close() error {
	synctest.Wait()
	return c.Conn.Close()
}

// After a timeout, an HTTP handler would still answer, and with a wrong cause.
func TestTheReaderOfAnEvictedConnectionGetsNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		oldest, _ := net.Pipe()
		read := make(chan error)
		go func() {
			_, err := oldest.Read(make([]byte, 1))
			read <- err
		}()
		l := NewListener(Protocol{Name: admission.HTTP}, Options{})
		first := l.Open(lateClose{oldest})
		require.Nil(t, l.anonymous.add(first))
		for range MaxAnonymousConns - 1 {
			require.Nil(t, l.anonymous.add(new(Conn)))
		}
		require.Same(t, first, l.anonymous.add(new(Conn)))
		first.closeAsOldestAnonymous()
		require.ErrorIs(t, <-read, io.ErrClosedPipe)
		require.EqualValues(t, 1, l.Stats().Closed["not-signed-in"])
	})
}

func TestIdleTimeoutOnlyRaisesTheTimeOfAProtocol(t *testing.T) {
	for setting, want := range map[time.Duration]time.Duration{time.Second: 10 * time.Minute, time.Hour: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			l := NewListener(Protocol{Name: admission.Kafka, IdleTime: 10 * time.Minute}, Options{IdleTimeout: setting})
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go l.Serve(ctx, func(c *Conn) error {
				_, err := c.ReadFrame(Framing{HeadBytes: 1})
				return err
			})
			client, server := net.Pipe()
			began := time.Now()
			l.Put(server)
			_, err := client.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF)
			require.Equal(t, want, time.Since(began))
		})
	}
}
