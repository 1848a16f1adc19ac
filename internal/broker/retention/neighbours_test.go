package retention

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShardsOnOneDiskMakeRoomTogether(t *testing.T) {
	require.EqualValues(t, 30, shareOf(30, 100, nil))
	require.Zero(t, shareOf(130, 100, nil), "others fill the disk")
	require.EqualValues(t, 65, shareOf(130, 100, []neighbour{{most: 100}}), "none could do it alone")
	require.Zero(t, shareOf(201, 100, []neighbour{{most: 100}}))
	require.Zero(t, shareOf(30, 10, []neighbour{{most: 100}}), "a small log keeps its messages")
}
