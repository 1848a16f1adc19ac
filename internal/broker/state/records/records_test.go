package records

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/testing/storetest"
)

const (
	numbers = Table[int]("numbers")
	texts   = Table[string]("texts")
)

func keysOf[T any](rows iter.Seq[Row[T]]) (keys []string) {
	for r := range rows {
		keys = append(keys, r.Key)
	}
	return keys
}

func TestAWriteIsStoredWholeOrNotAtAll(t *testing.T) {
	s, ctx := New(storetest.Open(t)), t.Context()
	changed := numbers.Changed(s)
	require.NoError(t, s.Write(ctx, numbers.Put("a", 1).If(0)))
	<-changed
	require.ErrorIs(t, s.Write(ctx, texts.Put("a", "x"), numbers.Put("a", 2).If(0)), ErrConflict)
	require.ErrorContains(t, s.Write(ctx, numbers.Delete("a"), texts.Put("a", strings.Repeat("x", MaxBytes))), "the limit is 65536")
	require.ErrorContains(t, s.Write(ctx, texts.Put("", "x")), "needs a name")
	require.Zero(t, texts.Len(s))

	first, _ := numbers.Get(s, "a")
	require.Equal(t, 1, first.Value)
	require.NoError(t, s.Write(ctx, numbers.Delete("a").If(first.Version)))
	require.NoError(t, s.Write(ctx, numbers.Put("a", 1).If(0)))
	require.ErrorIs(t, s.Write(ctx, numbers.Delete("a").If(first.Version)), ErrConflict, "a version does not come back")
}

func TestNoUpdateIsLost(t *testing.T) {
	s := New(storetest.Open(t))
	over, cancel := context.WithCancel(t.Context())
	cancel()
	var g errgroup.Group
	for range 20 {
		g.Go(func() error {
			s.Write(over, texts.Put("abandoned", "holds nobody up"))
			for {
				r, _ := numbers.Get(s, "n")
				if err := s.Write(t.Context(), numbers.Put("n", r.Value+1).If(r.Version)); !errors.Is(err, ErrConflict) {
					return err
				}
			}
		})
	}
	require.NoError(t, g.Wait())
	r, _ := numbers.Get(s, "n")
	require.Equal(t, 20, r.Value)
}

func TestALargeTableIsPagedAndExported(t *testing.T) {
	s, ctx := New(storetest.Open(t)), t.Context()
	var keys []string
	var changes []Change
	for i := range 3 * page {
		keys = append(keys, fmt.Sprint(i))
		changes = append(changes, texts.Put(keys[i], strings.Repeat("x", 1000)))
	}
	require.NoError(t, s.WriteAll(ctx, changes...))
	slices.Sort(keys)
	require.Equal(t, keys[8:], keysOf(texts.Ascend(s, keys[7])))
	slices.Reverse(keys)
	require.Equal(t, keys[8:], keysOf(texts.Descend(s, keys[7])))
	require.Len(t, s.Export("texts"), len(keys))
}

func TestATransferSeesTheLastEntryOfOneThatWasGivenUp(t *testing.T) {
	s := New(storetest.Open(t))
	for want := range 50 {
		ctx, giveUp := context.WithCancel(t.Context())
		transfer, err := s.BeginTransfer(ctx)
		require.NoError(t, err)
		row, _ := numbers.Get(s, "next")
		require.Equal(t, want, row.Value)
		giveUp()
		_, err = s.BeginTransfer(ctx)
		require.ErrorIs(t, err, context.Canceled, "one runs")
		if err := transfer.Commit(ctx, numbers.Put("next", want+1)); err != nil {
			require.ErrorIs(t, err, context.Canceled)
		}
		transfer.End()
	}
}
