package buffers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
)

func TestSlicesAreDistinctUntilTheyAreReleased(t *testing.T) {
	var s Set
	first, second := s.Take(1000), s.Take(1024)
	require.NotSame(t, &first[0], &second[0])
	for _, size := range []int{0, 1, 1025, 1<<maxClass + 1} {
		require.Len(t, s.Take(size), size)
	}
	s.Release()
	require.Empty(t, s)
	if testenv.PoolsWork {
		require.Zero(t, testing.AllocsPerRun(10, func() { s.Take(1000); s.Release() }))
	}
}
