package remoting

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func TestClientPipelines(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		const under, total = 500, 20_000
		var left atomic.Int64
		left.Store(total)
		var wg sync.WaitGroup
		wg.Add(total)
		var next func()
		next = func() {
			n := left.Add(-1)
			if n < 0 {
				return
			}
			body := binary.BigEndian.AppendUint64(nil, uint64(n))
			c.Go(&protocol.Command{Code: codeFlush, Body: body}, func(reply *protocol.Command, err error) {
				if err != nil || !bytes.Equal(reply.Body, body) {
					t.Errorf("call %d: %v", n, err)
				}
				next() // in the callback: this is what a load generator does
				wg.Done()
			})
		}
		for range under {
			next()
		}
		wg.Wait()
	})
}

func TestClientLargeFrames(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		body := bytes.Repeat([]byte("0123456789"), 1_000_000)
		reply, err := c.Call(context.Background(), &protocol.Command{Code: codeEcho, Body: body})
		require.NoError(t, err)
		require.True(t, bytes.Equal(body, reply.Body))
	})
}

func TestLateAnswersReachNobody(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		for range 4 {
			ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
			_, err := c.Call(ctx, &protocol.Command{Code: codeLater})
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		for range 4 { // too late: whoever has the places now must not get them
			wait(t, ts.later)()
		}
		requireOwnAnswers(t, c)
	})
}

func requireOwnAnswers(t *testing.T, c *Client) {
	t.Helper()
	for range 10 {
		reply, err := c.Call(context.Background(), &protocol.Command{Code: codeEcho, Body: []byte("mine")})
		require.NoError(t, err)
		require.Equal(t, "mine", string(reply.Body))
	}
	require.NoError(t, c.Err())
}

func TestClientTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 200 * time.Millisecond
		near, far := net.Pipe()
		go func() { // holds the answers to codeLater until a codeEcho comes
			var out []byte
			for r := (frameReader{conn: far}); ; {
				cmd, err := r.next()
				if err != nil {
					return
				}
				reply := cmd.Reply(0, "")
				reply.Body = cmd.Body
				out = reply.Append(out)
				if cmd.Code == codeEcho {
					_, _ = far.Write(out) // a failure ends the next read
					out = nil
				}
			}
		}()
		c, err := Dial(t.Context(), "pipe", ClientOptions{Timeout: timeout, Dial: func(context.Context, string, string) (net.Conn, error) { return near, nil }})
		require.NoError(t, err)
		defer func() { c.Close(); <-c.Done() }()
		began := time.Now()
		_, err = c.Call(context.Background(), &protocol.Command{Code: codeLater})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, timeout, time.Since(began))
		failed, began := make(chan error, 2), time.Now()
		for range 2 {
			c.Go(&protocol.Command{Code: codeLater}, func(_ *protocol.Command, err error) { failed <- err })
		}
		for range 2 {
			require.ErrorIs(t, wait(t, failed), context.DeadlineExceeded)
			require.WithinRange(t, time.Now(), began.Add(timeout), began.Add(2*timeout))
		}
		requireOwnAnswers(t, c)
	})
}

func TestClientClosed(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		failed := make(chan error, 2)
		c.Go(&protocol.Command{Code: codeNever}, func(_ *protocol.Command, err error) { failed <- err })
		go func() {
			_, err := c.Call(context.Background(), &protocol.Command{Code: codeNever})
			failed <- err
		}()
		eventually(t, func() bool { return ts.srv.Stats().FramesIn == 2 }, "requests")
		require.NoError(t, c.Close())
		for range 2 {
			require.ErrorIs(t, wait(t, failed), ErrClosed)
		}
		<-c.Done()
		require.ErrorIs(t, c.Err(), ErrClosed)
		_, err := c.Call(context.Background(), &protocol.Command{})
		require.ErrorIs(t, err, ErrClosed)
		require.ErrorIs(t, c.Oneway(&protocol.Command{}), ErrClosed)
		c.Go(&protocol.Command{}, func(_ *protocol.Command, err error) { failed <- err })
		require.ErrorIs(t, wait(t, failed), ErrClosed)
		require.NoError(t, c.Close())
	})
}

func TestClientServerGone(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		s := ts.session(c)
		failed := make(chan error, 1)
		c.Go(&protocol.Command{Code: codeNever}, func(_ *protocol.Command, err error) { failed <- err })
		s.Close(ErrShutdown)
		require.ErrorIs(t, wait(t, failed), ErrClosed)
	})
}

func TestClientMalformedAnswer(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() {
		conn, err := ln.Accept()
		if err == nil {
			conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			conn.Close()
		}
	}()
	c, err := Dial(context.Background(), ln.Addr().String(), ClientOptions{})
	require.NoError(t, err)
	<-c.Done()
	require.ErrorIs(t, c.Err(), protocol.ErrMalformed)
}

func TestClientCannotConnect(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ln.Close()
	_, err = Dial(context.Background(), ln.Addr().String(), ClientOptions{})
	require.Error(t, err)
}

// A server that does not read must not stop callers for longer than the time limit.
func TestClientStuckWrite(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	unbounded := func(_ context.Context, network, addr string) (net.Conn, error) { return net.Dial(network, addr) }
	c, err := Dial(context.Background(), ln.Addr().String(), ClientOptions{Timeout: 50 * time.Millisecond, Dial: unbounded})
	require.NoError(t, err)
	conn, err := ln.Accept()
	require.NoError(t, err)
	defer conn.Close()
	body := make([]byte, 1<<20)
	for range 100 {
		if err = c.Oneway(&protocol.Command{Body: body}); err != nil {
			break
		}
	}
	require.ErrorIs(t, err, ErrClosed)
	<-c.Done()
}

// Calls read their answers themselves when they are alone. What others wait for must come as well.
func TestClientCallsRead(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		asked := make(chan error, 1)
		c := ts.client(func(o *ClientOptions) {
			o.OnRequest = func(*Client, *protocol.Command) *protocol.Command { asked <- nil; return nil }
		})
		call := func(ctx context.Context, code int32) error {
			_, err := c.Call(ctx, &protocol.Command{Code: code, Body: []byte("mine")})
			return err
		}
		for range 3 {
			require.NoError(t, call(context.Background(), codeEcho))
		}
		ts.session(c).Notify(&protocol.Command{Code: 40}) // nobody calls now
		require.NoError(t, wait(t, asked))

		require.NoError(t, call(context.Background(), codeEcho))
		ctx, cancel := context.WithCancel(context.Background())
		failed := make(chan error, 1)
		go func() { failed <- call(ctx, codeLater) }()
		answer := wait(t, ts.later)
		cancel()
		require.ErrorIs(t, wait(t, failed), context.Canceled)
		answer() // too late, and no harm

		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 500 {
					if err := call(context.Background(), codeEcho); err != nil {
						t.Error(err)
					}
					body := ""
					err := c.Ask(context.Background(), &protocol.Command{Code: codeEcho, Body: []byte("asked")}, func(cmd *protocol.Command) { body = string(cmd.Body) })
					if err != nil || body != "asked" {
						t.Error(err, body)
					}
					all.Add(1)
					c.Go(&protocol.Command{Code: codeFlush}, func(_ *protocol.Command, err error) {
						if err != nil {
							t.Error(err)
						}
						all.Done()
					})
				}
			})
		}
		all.Wait()
	})
}

// A callback that waits for a lock holds up who reads, but never for ever: not even when a Call reads whose caller has the lock.
func TestClientCallbackLocks(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		ts := start(t, d, Options{})
		c := ts.client()
		_, err := c.Call(context.Background(), &protocol.Command{Code: codeEcho})
		require.NoError(t, err)
		var mu sync.Mutex
		failed := make(chan error, 2)
		go func() {
			mu.Lock()
			defer mu.Unlock()
			ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
			defer cancel()
			_, err := c.Call(ctx, &protocol.Command{Code: codeLater})
			failed <- err
		}()
		wait(t, ts.later) // it reads now
		c.Go(&protocol.Command{Code: codeEcho}, func(_ *protocol.Command, err error) {
			mu.Lock()
			defer mu.Unlock()
			failed <- err
		})
		require.ErrorIs(t, wait(t, failed), context.DeadlineExceeded)
		require.NoError(t, wait(t, failed))
	})
}

func TestAfterAnswersWaitsOnlyForCallbacks(t *testing.T) {
	overDrivers(t, func(t *testing.T, d driverCase) {
		c := start(t, d, Options{}).client()
		var order []string
		c.AfterAnswers(func() { order = append(order, "idle") })
		done := make(chan struct{})
		c.Go(&protocol.Command{Code: codeFlush}, func(*protocol.Command, error) {
			c.AfterAnswers(func() {
				c.AfterAnswers(func() { close(done) })
				order = append(order, "after")
			})
			order = append(order, "callback")
		})
		<-done
		require.Equal(t, []string{"idle", "callback", "after"}, order)
	})
}
