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
	s.Adopt(Get(3000))
	s.Adopt(make([]byte, 3000))
	s.Release()
	require.Empty(t, s)
	require.Len(t, s.Take(4096), 4096, "a slice of another size is not reused")
	require.Len(t, s.Take(4096), 4096)
	if testenv.PoolsWork {
		require.Zero(t, testing.AllocsPerRun(10, func() { s.Take(1000); s.Release() }))
	}
}
