package placement

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShardsStayEvenlySpreadAsNodesComeAndGo(t *testing.T) {
	for shards := 2; shards <= MaxShards; shards++ {
		l := Layout{}.Grow("broker-a", shards)
		for _, names := range []string{"abc", "abcd", "abcde", "bcde", "bcdefgh", "ch", "c", "abcde"} {
			nodes, old, kept := strings.Split(names, ""), l, l.Clone()
			l = l.Balance(nodes)
			require.Equal(t, kept, old, "others share it")
			require.Equal(t, l, l.Balance(nodes))
			require.Equal(t, nodes, l.Shards[0].Nodes)
			for _, s := range l.Shards[1:] {
				require.Len(t, slices.Compact(slices.Clone(s.Nodes)), min(Replicas, len(nodes)))
				require.Subset(t, nodes, s.Nodes)
				require.Contains(t, s.Nodes, s.Preferred)
			}
			for _, load := range []func(string) int{l.leads, l.keeps} {
				require.LessOrEqual(t, load(slices.MaxFunc(nodes, by(load))), load(slices.MinFunc(nodes, by(load)))+1, "%+v", l)
			}
		}
	}
}

func TestGrowingMovesLittle(t *testing.T) {
	three := Layout{}.Grow("broker-a", 3).Balance([]string{"a", "b", "c"})
	require.Equal(t, []string{
		"broker-a: on a, b, c, d, e instead of a, b, c; led by a",
		"broker-b: on b, c, d instead of a, b, c; led by b",
		"broker-c: on a, c, e instead of a, b, c; led by c",
	}, three.Changes(three.Balance([]string{"a", "b", "c", "d", "e"})))
	require.Equal(t, []string{"orders", "orders-2"}, Layout{}.Grow("orders", 2).Names())
}
