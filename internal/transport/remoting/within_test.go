package remoting

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A limit is a context like others, whether somebody waits for it or only asks.
func TestWithin(t *testing.T) {
	type key struct{}
	synctest.Test(t, func(t *testing.T) {
		outer, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, 1))
		defer cancel()
		ctx, release := Within(outer, time.Second)
		defer release()
		require.NoError(t, ctx.Err())
		require.Equal(t, 1, ctx.Value(key{}))
		at, ok := ctx.Deadline()
		require.True(t, ok)
		require.Equal(t, time.Now().Add(time.Second), at)

		shorter, release2 := Within(ctx, time.Minute)
		defer release2()
		other, _ := shorter.Deadline()
		require.Equal(t, at, other, "the earlier one counts")

		derived, cancel2 := context.WithCancel(shorter)
		defer cancel2()
		<-time.After(time.Second)
		synctest.Wait()
		require.ErrorIs(t, ctx.Err(), context.DeadlineExceeded, "nobody waited for it")
		<-ctx.Done()
		<-derived.Done()
		require.ErrorIs(t, derived.Err(), context.DeadlineExceeded)

		ctx, release3 := Within(outer, time.Second)
		defer release3()
		waited := make(chan struct{})
		go func() { <-ctx.Done(); close(waited) }()
		synctest.Wait()
		cancel()
		<-waited
		require.ErrorIs(t, ctx.Err(), context.Canceled)
		late, release4 := Within(outer, time.Second)
		defer release4()
		require.ErrorIs(t, late.Err(), context.Canceled)
	})
}
