package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// wire is the network of one client. It can be cut.
type wire struct {
	mu      sync.Mutex
	conns   []net.Conn
	refuses int           // connections to come
	back    chan struct{} // gets a value when one is made
}

func (w *wire) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refuses > 0 {
		w.refuses--
		return nil, errors.New("no network")
	}
	c, err := (&net.Dialer{}).DialContext(ctx, kind, addr)
	if err == nil {
		w.conns = append(w.conns, c)
		select {
		case w.back <- struct{}{}:
		default:
		}
	}
	return c, err
}

// cut ends all connections, and has some attempts to make new ones fail.
func (w *wire) cut(refuses int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refuses = refuses
	for _, c := range w.conns {
		_ = c.Close() // it may be closed already
	}
	w.conns = nil
	select {
	case <-w.back:
	default:
	}
}

// bench is where the handlers of an ordered queue are at work: one at a time.
type bench struct {
	mu    sync.Mutex
	who   string
	wrong []string
	done  []string
}

func (b *bench) work(who string, d *client.Delivery, do func()) {
	b.mu.Lock()
	if b.who != "" {
		b.wrong = append(b.wrong, fmt.Sprintf("%s begins %s while %s is at work", who, d.Body, b.who))
	}
	b.who = who
	b.mu.Unlock()
	do()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.who = ""
	b.done = append(b.done, string(d.Body))
}

func (b *bench) has(n int) func() bool {
	return func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		seen := map[string]bool{}
		for _, body := range b.done {
			seen[body] = true
		}
		return len(seen) == n
	}
}

// Two members share an ordered queue. Whoever is at work has no network for a while, again and again: the other one does not begin beside it.
func TestOrderWhenConnectionsBreak(t *testing.T) {
	t.Parallel()
	srv := metaqtest.Start(t)
	srv.CreateTopic("T", 1)
	const n = 6
	for i := range n {
		srv.Send(metaqtest.Message{Topic: "T", Body: fmt.Append(nil, i)})
	}
	var b bench
	for _, name := range []string{"A", "B"} {
		w := &wire{back: make(chan struct{}, 1)}
		c := connect(t, srv.Addr(), client.WithDialer(w.dial), client.WithLogger(nil))
		_, err := c.Consumer("G", func(ctx context.Context, d *client.Delivery) error {
			b.work(name, d, func() {
				w.cut(2)
				select {
				case <-w.back: // it does not look at ctx, as most handlers
				case <-time.After(limit):
				}
			})
			return nil
		}, client.Subscribe("T", ""), client.Ordered(), client.FromFirst(), client.CommitEvery(10*time.Millisecond))
		require.NoError(t, err)
	}
	require.Eventually(t, b.has(n), limit, 5*time.Millisecond)
	require.Empty(t, b.wrong)
}

// A consumer is closed that does not wait for its handler. Whoever consumes next does: another client, or the same one again.
func TestOrderWhenAHandlerIsNotWaitedFor(t *testing.T) {
	for _, same := range []bool{false, true} {
		t.Run(fmt.Sprint("same client ", same), func(t *testing.T) {
			srv := metaqtest.Start(t)
			srv.CreateTopic("T", 1)
			srv.Send(metaqtest.Message{Topic: "T", Body: []byte("0")})
			srv.Send(metaqtest.Message{Topic: "T", Body: []byte("1")})
			var b bench
			began, finish := make(chan struct{}), make(chan struct{})
			opts := []client.ConsumerOption{client.Subscribe("T", ""), client.Ordered(), client.FromFirst(), client.Grace(time.Millisecond)}
			first := connect(t, srv.Addr(), client.WithLogger(nil))
			k, err := first.Consumer("G", func(_ context.Context, d *client.Delivery) error {
				b.work("first", d, func() { close(began); <-finish })
				return nil
			}, opts...)
			require.NoError(t, err)
			<-began
			require.NoError(t, k.Close())
			second := first
			if !same {
				second = connect(t, srv.Addr(), client.WithLogger(nil))
			}
			k, err = second.Consumer("G", func(_ context.Context, d *client.Delivery) error {
				b.work("second", d, func() {})
				return nil
			}, opts...)
			require.NoError(t, err)
			soon, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			_ = k.Ready(soon) // it has tried to begin, or been told that the queue is not its own
			close(finish)
			require.Eventually(t, b.has(2), limit, 5*time.Millisecond)
			require.Empty(t, b.wrong)
			require.Equal(t, []string{"0", "1"}, b.done, "what the first one has done counts")
		})
	}
}
