package placement

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// Else the removal of one of two lost nodes would wait for the other.
func TestNoReplicaMovesToANodeThatIsDown(t *testing.T) {
	nodes := []string{"a", "b", "c", "d", "e"}
	for shards := 2; shards <= FewShards; shards++ {
		old := Layout{}.Grow("broker-a", shards).Balance(nodes)
		next := old.Balance(nodes[:4]).Avoid(old, func(node string) bool { return node == "d" })
		for i, s := range next.Shards[1:] {
			require.Len(t, slices.Compact(slices.Clone(s.Nodes)), Replicas)
			require.Contains(t, s.Nodes, s.Preferred)
			require.NotContains(t, s.Nodes, "e")
			require.False(t, slices.Contains(s.Nodes, "d") && !slices.Contains(old.Shards[i+1].Nodes, "d"), "%d shards: %+v", shards, s)
		}
	}
}
