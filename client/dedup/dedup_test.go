package dedup_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupredis"
	"github.com/metaqio/metaq/client/dedup/dedupsql"
	"github.com/metaqio/metaq/metaqtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// memory is a store that may fail.
type memory struct {
	mu    sync.Mutex
	state map[string]string
	asked int
	fail  error
}

func (s *memory) do(f func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	if s.fail == nil {
		f()
	}
	return s.fail
}

func (s *memory) Claim(_ context.Context, work, holder string, _ time.Duration) (state dedup.State, err error) {
	return state, s.do(func() {
		switch s.state[work] {
		case "done":
			state = dedup.Done
		case "", holder:
			s.state[work] = holder
		default:
			state = dedup.Taken
		}
	})
}

func (s *memory) Finish(_ context.Context, work, _ string) error {
	return s.do(func() { s.state[work] = "done" })
}

func (s *memory) Release(_ context.Context, work, holder string) error {
	return s.do(func() {
		if s.state[work] == holder {
			delete(s.state, work)
		}
	})
}

func newDedup(t *testing.T, s dedup.Store, opts ...dedup.Option) *dedup.Dedup {
	t.Helper()
	d, err := dedup.New("G", s, append([]dedup.Option{dedup.WithLogger(nil), dedup.By(func(m *client.Delivery) string { return string(m.Body) })}, opts...)...)
	require.NoError(t, err)
	return d
}

func TestHandler(t *testing.T) {
	s := &memory{state: map[string]string{}}
	calls := 0
	var result error
	handler := func(_ context.Context, m *client.Delivery) error {
		calls++
		if string(m.Body) == "panic" {
			panic("oh")
		}
		return result
	}
	h := newDedup(t, s).Handler(handler)
	handle := func(body string) error { return h(t.Context(), &client.Delivery{Body: []byte(body)}) }

	result = errors.New("not now")
	require.ErrorIs(t, handle("a"), result)
	result = nil
	require.NoError(t, handle("a"))
	require.Equal(t, 2, calls, "it failed, so it came again")
	asked := s.asked
	require.NoError(t, handle("a"))
	require.Equal(t, 2, calls)
	require.Equal(t, asked, s.asked, "this process knows that")
	require.NoError(t, newDedup(t, s).Handler(handler)(t.Context(), &client.Delivery{Body: []byte("a")}))
	require.Equal(t, 2, calls, "another one asks the store")

	require.Panics(t, func() { _ = handle("panic") })
	require.NotContains(t, s.state, "G/panic")

	s.state["G/b"] = "another"
	require.Error(t, handle("b"), "it comes again")
	require.Equal(t, 3, calls)

	require.NoError(t, handle(""))
	require.NoError(t, handle(""))
	require.Equal(t, 5, calls, "nothing tells them apart")

	s.fail = errors.New("store is away")
	require.ErrorIs(t, handle("c"), s.fail)
	require.Equal(t, 5, calls)
}

// A producer sends everything three times, and two consumers handle it once.
func TestConsumers(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.CreateTopic("orders", 4)
	c, err := client.New(srv.Addr(), client.WithTimeout(time.Minute), client.WithLogger(slog.New(slog.DiscardHandler)))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	s := &memory{state: map[string]string{}}
	var mu sync.Mutex
	handled := map[string]int{}
	for i := range 2 {
		d, err := dedup.New("billing", s, dedup.Remember(i*10))
		require.NoError(t, err)
		other, err := client.New(srv.Addr(), client.WithTimeout(time.Minute))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, other.Close()) })
		_, err = other.Consumer("billing", d.Handler(func(_ context.Context, m *client.Delivery) error {
			mu.Lock()
			defer mu.Unlock()
			handled[string(m.Body)]++
			return nil
		}), client.Subscribe("orders", ""), client.FromFirst())
		require.NoError(t, err)
	}
	p, err := c.Producer()
	require.NoError(t, err)
	const n = 100
	for range 3 {
		for i := range n {
			_, err := p.Send(t.Context(), &client.Message{Topic: "orders", Body: []byte(fmt.Sprint(i)), ID: fmt.Sprintf("order-%d", i)})
			require.NoError(t, err)
		}
	}
	srv.WaitLag("billing", "orders", 0)
	mu.Lock()
	defer mu.Unlock()
	require.Len(t, handled, n)
	for body, times := range handled {
		require.Equal(t, 1, times, body)
	}
}

func TestWrongOptions(t *testing.T) {
	_, err := dedup.New("", nil)
	require.ErrorContains(t, err, "a name and a store")
	_, err = dedup.New("G", nil, dedup.Lease(0), dedup.Remember(-1), dedup.By(nil))
	for _, name := range []string{"Lease", "Remember", "By"} {
		require.ErrorContains(t, err, "option "+name)
	}
	_, err = dedupsql.New(nil, 0)
	require.ErrorContains(t, err, "a database and its dialect")
	_, err = dedupredis.New(nil)
	require.ErrorContains(t, err, "a client")
}
