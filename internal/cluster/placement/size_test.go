package placement

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// large is a balanced layout that scales out, with nodes in so many zones in turn.
func large(nodes, shards, zones int) (l Layout, hosts []string) {
	l = Layout{ScaleOut: true, Sites: Sites{Zones: map[string]string{}}}.Grow("broker-a", shards)
	for i := range nodes {
		hosts = append(hosts, fmt.Sprintf("n%02d", i))
		if zones > 0 {
			l.Zones[hosts[i]] = fmt.Sprint(i % zones)
		}
	}
	return l.Balance(hosts), hosts
}

func TestTheControlShardOfALargeClusterHasFiveVotersThatStay(t *testing.T) {
	for zones, most := range map[int]int{0: 5, 2: 3, 3: 2, 7: 1} {
		for _, nodes := range []int{7, 12, 64} {
			l, hosts := large(nodes, nodes, zones)
			voters := l.Shards[0].Voters()
			require.Len(t, voters, ControlVoters)
			require.Contains(t, voters, l.Shards[0].Preferred)
			z := l.zoning(voters)
			require.Equal(t, most, z.sizes[z.largest()], "%d nodes in %d zones", nodes, zones)
			require.False(t, l.Differs(l.Balance(hosts)), "%d nodes in %d zones", nodes, zones)
			if zones == 0 {
				require.Equal(t, voters, l.Balance(append(hosts, "a newcomer")).Shards[0].Voters())
			}
		}
	}
}

func TestShardsKeepTheirPortsWhenAnotherIsDropped(t *testing.T) {
	offsets := func(l Layout) map[string]int {
		all := map[string]int{}
		for i, s := range l.Shards {
			all[s.Name] = l.PortOffset(i)
		}
		return all
	}
	l := Layout{}.Grow("broker-a", 4)
	require.Equal(t, map[string]int{"broker-a": 0, "broker-c": 200, "broker-d": 300}, offsets(l.Without("broker-b")))
	require.Equal(t, map[string]int{"broker-a": 0, "broker-c": 200, "broker-d": 300, "broker-b": 100, "broker-e": 400}, offsets(l.Without("broker-b").Grow("broker-a", 5)))
	all := offsets(l.Grow("broker-a", MaxShards))
	require.Equal(t, []int{1500, 1600, 1650, 13550}, []int{all["broker-p"], all["broker-q"], all["broker-r"], all["broker-256"]})
}

func TestLevelingEvensOutTrafficAndDisksAndKeepsTheCounts(t *testing.T) {
	for _, zones := range []int{0, 3} {
		l, hosts := large(12, 48, zones)
		loads := Loads{}
		for _, s := range l.Shards[1:] {
			load := Load{Rate: 2 << 20, Size: 10 << 30}
			if s.Preferred == hosts[1] {
				load.Rate *= 5
			}
			if slices.Contains(s.Nodes, hosts[5]) {
				load.Size *= 3
			}
			loads[s.Name] = load
		}
		traffic, disk := l.Imbalance(loads)
		require.Greater(t, min(traffic, disk), 1.8)
		next := l.Level(loads)
		traffic, disk = next.Imbalance(loads)
		require.Less(t, max(traffic, disk), 1.25)
		require.False(t, next.Differs(next.Balance(hosts)), "the counts and the zones are in order")
		require.False(t, next.Differs(next.Level(loads)))
	}
}

func TestLevelingLeavesAnIdleClusterAlone(t *testing.T) {
	l, _ := large(6, 12, 0)
	require.False(t, l.Differs(l.Level(Loads{"broker-b": {Rate: 100 << 10, Size: 100 << 20}})))
}

func TestTheLightestShardsHaveDifferentLeaders(t *testing.T) {
	l, _ := large(6, 24, 0)
	loads := Loads{}
	for _, s := range l.Shards {
		if s.Preferred != l.Shards[1].Preferred {
			loads[s.Name] = Load{Rate: 10}
		}
	}
	loads["broker-c"] = Load{Rate: 20}
	chosen, leaders := l.Lightest(loads, l.Names()[1:], 4), map[string]bool{}
	for _, name := range chosen {
		leaders[l.Find(name).Preferred] = true
	}
	require.Len(t, leaders, 4)
	require.Equal(t, "broker-b", chosen[0])
	require.NotContains(t, chosen, "broker-c")
}

func BenchmarkLevelingOf256Shards(b *testing.B) {
	l, _ := large(64, MaxShards, 3)
	loads := Loads{}
	for i, s := range l.Shards[1:] {
		loads[s.Name] = Load{Rate: float64(1+i%7) * 1e7, Size: int64(1+i%5) << 36}
	}
	b.ReportAllocs()
	for b.Loop() {
		l.Level(loads)
	}
}

func TestANodeOfALargeClusterSharesShardsWithAFewOthers(t *testing.T) {
	for _, zones := range []int{0, 2, 3, 7} {
		l, hosts := large(64, MaxShards, zones)
		links := map[[2]string]bool{}
		for _, s := range l.Shards[1:] {
			for _, follower := range without(s.Nodes, s.Preferred) {
				links[[2]string{min(follower, s.Preferred), max(follower, s.Preferred)}] = true
			}
		}
		require.LessOrEqual(t, 2*len(links), 6*len(hosts), "%d zones", zones)
		require.GreaterOrEqual(t, 2*len(links), 3*len(hosts), "%d zones: the leads of a node that fails go to several", zones)
	}
}
