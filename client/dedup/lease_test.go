package dedup_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/dedup"
)

// slow is a store that answers claims late, whatever their context says.
type slow struct {
	memory
	delays []time.Duration // of the first claims
}

func newSlow(delays ...time.Duration) *slow { return &slow{memory{state: map[string]string{}}, delays} }

func (s *slow) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	if n := s.calls(); n < len(s.delays) {
		<-time.After(s.delays[n])
	}
	return s.memory.Claim(ctx, work, holder, lease)
}

func (s *slow) calls() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

// work has a handler called with the default lease of 30 s.
func work(ctx context.Context, t *testing.T, s dedup.Store, do func(ctx context.Context)) error {
	t.Helper()
	return newDedup(t, s).Handler(func(ctx context.Context, _ *client.Delivery) error {
		do(ctx)
		return context.Cause(ctx)
	})(ctx, &client.Delivery{Body: []byte("a")})
}

// A handler that works for longer than a lease keeps it; when that cannot be, it is told.
func TestLongWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow()
		require.ErrorIs(t, work(t.Context(), t, s, func(ctx context.Context) {
			<-time.After(65 * time.Second)
			require.NoError(t, ctx.Err())
			require.Equal(t, 7, s.calls())
			require.NoError(t, s.do(func() { s.state["G/a"] = "another" }))
			<-ctx.Done()
		}), dedup.ErrOvertaken)
		require.Equal(t, "another", s.state["G/a"])
	})
}

func TestLeaseIsKeptUntilTheHandlerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		s := &watched{Store: newSlow()}
		require.ErrorIs(t, work(ctx, t, s, func(context.Context) {
			stop()
			<-time.After(65 * time.Second)
		}), context.Canceled)
		require.EqualValues(t, 7, s.claims.Load())
	})
}

// watched counts the claims whose context has not ended.
type watched struct {
	dedup.Store
	claims atomic.Int32
}

func (s *watched) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	if ctx.Err() == nil {
		s.claims.Add(1)
	}
	return s.Store.Claim(ctx, work, holder, lease)
}

func TestHandlerIsToldInTimeThoughTheStoreHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		require.ErrorIs(t, work(t.Context(), t, newSlow(5*time.Second, time.Minute), func(ctx context.Context) {
			<-ctx.Done()
			require.Equal(t, 30*time.Second, time.Since(start), "counted from the question")
			<-time.After(time.Minute) // simulated time stands still while a goroutine waits for a mutex
		}), dedup.ErrOvertaken)
	})
}

func TestNoWorkBeginsWithALeaseThatIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow(time.Minute)
		require.NoError(t, work(t.Context(), t, s, func(context.Context) { require.Equal(t, 2, s.calls()) }))
		err := work(t.Context(), t, newSlow(time.Minute, time.Minute, time.Minute), func(context.Context) { t.Error("the handler was called") })
		require.ErrorContains(t, err, "option Lease")
	})
}
