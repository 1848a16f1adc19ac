package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShardsStayEvenlySpreadAsNodesComeAndGo(t *testing.T) {
	for shards := 2; shards <= FewShards; shards++ {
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
			requireEven(t, l, nodes)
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

func requireEven(t *testing.T, l Layout, nodes []string) {
	t.Helper()
	b := newBalancer(l, nodes)
	for _, load := range []counts{b.leads, b.keeps} {
		require.LessOrEqual(t, load[slices.MaxFunc(nodes, by(load.of))], load[slices.MinFunc(nodes, by(load.of))]+1, "%+v", l)
	}
}

func TestSixtyFourNodesShareManyShardsEvenly(t *testing.T) {
	l := Layout{ScaleOut: true}.Grow("broker-a", MaxShards)
	require.Equal(t, []string{"broker-z", "broker-27"}, l.Names()[25:27])
	for _, nodes := range []int{8, 63, 64, 60} {
		l = place(l, inZones("", strings.Repeat("abcd", 16)[:nodes]))
		requireEven(t, l, l.Shards[0].Nodes)
	}
}

func BenchmarkPlacementOf256Shards(b *testing.B) {
	for name, zones := range map[string]string{"no zones": strings.Repeat("a", 64), "three zones": strings.Repeat("abc", 22)[:64], "uneven zones": strings.Repeat("aabc", 16)} {
		for _, before := range []int{0, 32, 63} {
			l := Layout{ScaleOut: true}.Grow("broker-a", MaxShards)
			if before > 0 {
				l = place(l, inZones("", zones[:before]))
			}
			b.Run(fmt.Sprint(name, " from ", before, " nodes to 64"), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					place(l, inZones("", zones))
				}
			})
		}
	}
}
