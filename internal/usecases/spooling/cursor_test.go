package spooling

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/storage/spool"
)

func TestCursorFollowsTheLeaderAndStopsAtDamage(t *testing.T) {
	files := vfs.NewMem()
	s, err := spool.Open(files, "spool")
	require.NoError(t, err)
	var ends []int64
	for i := 0; i < 12; i += 2 {
		item := func(n int) spool.Item { return spool.Item{Data: fmt.Appendf(nil, "%-*d", deliveryBytes/3+1, n)} }
		require.NoError(t, s.Append("a", time.Now(), []spool.Item{item(i), item(i + 1)}))
		ends = append(ends, s.Files()[0].Bytes)
	}
	names, _ := files.List("spool")
	f, err := files.OpenReadWrite("spool/"+names[0], vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	for _, frame := range []int{2, 5} { // messages 4, 5, 10 and 11
		_, err = f.WriteAt([]byte{'!'}, ends[frame]-1)
		require.NoError(t, err)
	}
	file, _ := s.Seal("a")
	c := cursor{spool: s, file: file}
	defer c.close()
	for _, step := range []struct{ from, first, count int64 }{{0, 0, 3}, {1, 1, 3}, {3, 3, 1}, {4, 6, 3}, {2, 2, 2}, {9, 9, 1}, {10, 12, 0}} {
		first, messages, err := c.read(step.from)
		require.NoError(t, err)
		require.Equal(t, step.first, first)
		require.Len(t, messages, int(step.count))
		for i, m := range messages {
			require.Equal(t, fmt.Sprint(first+int64(i), " "), string(m[:2]))
		}
	}
}

func TestSpoolsAtTheSameTimeAreOnePartition(t *testing.T) {
	at := func(minute int) time.Time { return time.Unix(int64(60*minute), 0) }
	list := partitions([]spooled.Spool{
		{Node: "b", Began: at(20), Kept: 5},
		{Node: "b", Began: at(3), Updated: at(10), Kept: 2, Delivered: 1, Refused: 1},
		{Node: "a", Began: at(1), Updated: at(9), Kept: 3, Delivered: 3},
		{Node: "b", Began: at(30), Updated: at(31), Kept: 1, Delivered: 1},
	})
	list[0].Spools, list[1].Spools = nil, nil
	require.Equal(t, []Partition{
		{Began: at(20), Nodes: []string{"b"}, Kept: 6, Delivered: 1, Waiting: 5},
		{Began: at(1), Ended: at(10), Nodes: []string{"a", "b"}, Kept: 5, Delivered: 4, Refused: 1},
	}, list)
}
