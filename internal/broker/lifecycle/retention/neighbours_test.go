package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
)

func TestShardsOnOneDiskMakeRoomTogether(t *testing.T) {
	plan := func(needed int64, counts ...int) []int {
		logs := make([][]commitlog.SegmentInfo, len(counts))
		for i, n := range counts {
			for range n {
				logs[i] = append(logs[i], commitlog.SegmentInfo{Size: 10, DiskBytes: 10})
			}
		}
		return planDrops(needed, logs)
	}
	require.Equal(t, []int{3}, plan(21, 11))
	require.Equal(t, []int{0}, plan(130, 11), "others fill the disk")
	require.Equal(t, []int{7, 6}, plan(130, 11, 11), "none could do it alone")
	require.Equal(t, []int{10, 10, 0}, plan(200, 11, 11, 0), "the newest segments stay")
	require.Equal(t, []int{0, 0}, plan(201, 11, 11))
	require.Equal(t, []int{0, 3}, plan(30, 2, 11), "a small log keeps its messages")
}

func TestDeletedSegmentsThatTheDiskStillCountsAreNotFreedTwice(t *testing.T) {
	var h diskHistory
	disk := func(used int64) diskUse { return diskUse{used: used, free: 1000 - used, known: true} }
	require.Equal(t, disk(800), h.correct(disk(800), 700, 0))
	require.Equal(t, disk(900), h.correct(disk(900), 700, 0), "other files count at once")
	h = nil
	require.Equal(t, disk(900), h.correct(disk(900), 700, 0))
	require.Equal(t, disk(800), h.correct(disk(900), 600, 100), "100 bytes are deleted, and still counted")
	for range diskSampleCount - 1 {
		require.Equal(t, disk(860), h.correct(disk(960), 660, 100), "growth of the log counts at once")
	}
	require.Equal(t, disk(960), h.correct(disk(960), 660, 100), "the space has not come back")
}
