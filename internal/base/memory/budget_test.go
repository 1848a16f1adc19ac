package memory

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

// asking makes a request of a client that asks for MiB, and reports whether it has them.
func asking(t *testing.T, b *Budget, client int, size int64) (*Reservation, *atomic.Bool) {
	h, granted := b.Begin(t.Context(), address(client), nil), new(atomic.Bool)
	granted.Store(h.Ask(size*mib, func() { granted.Store(true) }))
	t.Cleanup(h.Release)
	return h, granted
}

func holding(t *testing.T, b *Budget, client int, size int64) *Reservation {
	t.Helper()
	h, granted := asking(t, b, client, size)
	require.True(t, granted.Load())
	return h
}

func TestClientGetsHalfAndTheOneThatHoldsLeastGoesNext(t *testing.T) {
	b := New(100 * mib)
	first := holding(t, b, 1, 25)
	holding(t, b, 1, 25)
	_, flood := asking(t, b, 1, 25)
	require.False(t, flood.Load())
	holding(t, b, 2, 50)
	_, late := asking(t, b, 3, 25)
	require.False(t, late.Load())
	require.True(t, b.Begin(t.Context(), address(1), nil).TryTake(Free), "a small request never waits")

	first.Release()
	require.True(t, late.Load())
	require.False(t, flood.Load())
	b.SetLimit(200 * mib)
	require.True(t, flood.Load())
	require.Equal(t, Stats{Limit: 200 * mib, Reserved: 125 * mib, Waits: 2}, b.Stats())
}

func TestRequestLargerThanTheBudgetLeavesRoomForOthers(t *testing.T) {
	b := New(100 * mib)
	small := holding(t, b, 1, 1)
	_, huge := asking(t, b, 1, 300)
	_, behind := asking(t, b, 1, 1)
	require.False(t, huge.Load() || behind.Load())
	small.Release()
	require.True(t, huge.Load())
	require.False(t, behind.Load())
	holding(t, b, 2, 50)
}

func TestCopiesCount(t *testing.T) {
	b := New(100 * mib)
	b.CountCopies(90 * mib)
	require.Negative(t, b.CapacityForCopies())
	_, granted := asking(t, b, 1, 20)
	require.False(t, granted.Load())
	b.CountCopies(-10 * mib)
	require.True(t, granted.Load())
}

func TestRequestWaitsBeforeItIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(2 * mib)
		holding(t, b, 1, 1)
		began := time.Now()
		err := b.Begin(t.Context(), address(1), nil).Take(t.Context(), mib)
		require.ErrorIs(t, err, ErrExhausted)
		require.ErrorContains(t, err, "request-memory-bytes")
		require.Equal(t, MaxWait, time.Since(began))

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		b.Begin(ctx, address(1), nil).TakeAnyway(ctx, mib)
		require.Equal(t, MaxWait+time.Minute, time.Since(began))
		require.EqualValues(t, 2*mib, b.Stats().Reserved)

		for range minQueue {
			asking(t, b, 1, 1)
		}
		require.ErrorIs(t, b.Begin(t.Context(), address(1), nil).Take(t.Context(), mib), ErrExhausted)
		require.Equal(t, MaxWait+time.Minute, time.Since(began), "the queue is full")
	})
}

type peer chan struct{}

func (p peer) Interrupt() { close(p) }

func TestStalledTransferIsInterruptedOnlyForAWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, interrupted := New(100*mib), make(peer)
		stalled := b.Begin(t.Context(), address(1), interrupted)
		stalled.Add(50 * mib)
		stalled.Transfer(mib)
		go func() { <-interrupted; stalled.Release() }()
		holding(t, b, 2, 50)
		require.Error(t, b.Begin(t.Context(), address(2), nil).Take(t.Context(), mib))
		require.Zero(t, b.Stats().Interrupted, "the memory would not have helped")
		require.NoError(t, b.Begin(t.Context(), address(3), nil).Take(t.Context(), mib))
		require.EqualValues(t, 1, b.Stats().Interrupted)
	})
}

func TestGrowingRequestsAllEndWithinTheBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, steps, step = 16 * mib, 10, mib
		b := New(limit)
		var running sync.WaitGroup
		for i := range 120 {
			running.Go(func() {
				h := b.Begin(t.Context(), address(i%5), nil)
				defer h.Release()
				for range steps {
					if err := h.Take(h, step); err != nil {
						t.Error(err)
					}
					if held := b.Stats().Reserved; held > limit+2*steps*step {
						t.Errorf("%d bytes are held", held)
					}
					<-time.After(rand.N(time.Millisecond))
				}
			})
		}
		running.Wait()
		require.Zero(t, b.Stats().Reserved)
		require.Empty(t, b.clients)
	})
}

func TestPartsAndLateGoroutinesLeakNothing(t *testing.T) {
	b := New(100 * mib)
	h := holding(t, b, 1, 1)
	ctx, release := Part(context.WithoutCancel(h))
	From(ctx).Add(2 * mib)
	release()
	require.EqualValues(t, mib, b.Stats().Reserved)
	From(ctx).Add(2 * mib)
	h.Release()
	From(ctx).Add(2 * mib)
	release()
	require.Zero(t, b.Stats().Reserved)
	require.Empty(t, b.clients)
}

func TestMeteredWorkHoldsNothingWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, runs := New(16*mib), 0
		other, h := holding(t, b, 1, 7), b.Begin(t.Context(), address(1), nil)
		go func() {
			synctest.Wait()
			if held := b.Stats().Reserved; held != 7*mib {
				t.Errorf("%d bytes are held", held)
			}
			other.Release()
		}()
		data, err := Metered(h, []int64{8 * mib}, func(m *Meter) ([]byte, error) {
			runs++
			data, _, err := m.ReadAll(bytes.NewReader(make([]byte, 9*mib)), 5*mib)
			m.Use(len(data))
			return data, err
		})
		require.NoError(t, err)
		require.Len(t, data, 5*mib)
		require.Equal(t, 2, runs)
		require.EqualValues(t, 5*mib, h.Bytes())
	})
}

func TestReadAllReportsACutStream(t *testing.T) {
	_, read, err := (*Meter)(nil).ReadAll(io.MultiReader(bytes.NewReader(make([]byte, 5000)), iotest.ErrReader(io.ErrUnexpectedEOF)), mib)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.Equal(t, 5000, read)
}

func BenchmarkSmallRequest(b *testing.B) {
	budget, h := New(DefaultLimit), new(Reservation)
	b.ReportAllocs()
	for b.Loop() {
		*h = Reservation{}
		budget.BeginIn(b.Context(), h, address(1), nil)
		h.Transfer(100)
		h.Transferred()
		h.Release()
	}
}
