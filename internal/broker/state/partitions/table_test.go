package partitions

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
)

func TestAPartitionKeepsItsQueue(t *testing.T) {
	var table Table
	for _, step := range []struct {
		shards string
		queues int32
		vacant int32
		want   string
	}{
		{"a", 2, 0, "a0 a1"},
		{"a b", 2, 0, "a0 a1 b0 b1"},
		{"a b", 3, 0, "a0 a1 b0 b1 a2 b2"},
		{"a b", 1, 0, "a0 a1 b0 b1 a2 b2"},
		{"a", 3, 3, "a0 a1 b0 b1 a2 b2"},
		{"a", 4, 2, "a0 a1 a3 b1 a2 b2"},
		{"a b", 4, 0, "a0 a1 a3 b1 a2 b2 b0 b3"},
	} {
		topic, shards := &entry.Topic{ReadQueues: step.queues}, strings.Fields(step.shards)
		covered, before := table.Covers(topic, shards), table
		table = table.Extended(topic, shards)
		require.Equal(t, covered, fmt.Sprint(before) == fmt.Sprint(table), step)
		var names []string
		for partition, q := range table.All() {
			names = append(names, fmt.Sprint(q.Shard, q.ID))
			number, _ := table.Partition(q)
			found, _ := table.Queue(partition)
			require.Equal(t, []any{partition, q}, []any{number, found})
		}
		require.Equal(t, step.want, strings.Join(names, " "))
		require.Equal(t, step.vacant, table.Vacant(topic, shards))
	}
	for _, partition := range []int32{-1, table.Len()} {
		_, ok := table.Queue(partition)
		require.False(t, ok)
	}
}
