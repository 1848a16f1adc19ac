package disk

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFreeSpaceBelowALimitIsThatOfDf(t *testing.T) {
	require.InDelta(t, 25<<30, FreeBelow(40<<30, 0.6, 0.85), 1)
	require.Zero(t, FreeBelow(10<<30, 0.9, 0.85))
	require.Zero(t, FreeBelow(0, 1, 1))
}
