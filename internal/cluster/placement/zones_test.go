package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// inZones gives a voter for each letter, which is its zone.
func inZones(region, zones string) (members []Member) {
	for i, zone := range zones {
		members = append(members, Member{Address: fmt.Sprint(region, i), Zone: string(zone), Region: region, Votes: true})
	}
	return members
}

func place(l Layout, members []Member) Layout {
	next, hosts := l.Arrange(members)
	return next.Balance(hosts)
}

func TestEveryZoneThatMayFailLeavesAMajority(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		l := Layout{}.Grow("s", 1+random.IntN(FewShards))
		for range 4 { // each starts from the placement before
			zones, names := make([]byte, 1+random.IntN(9)), 1+random.IntN(5)
			for i := range zones {
				zones[i] = byte('a' + random.IntN(names))
			}
			members := inZones("", string(zones))
			l = place(l, members)
			require.False(t, l.Differs(place(l, members)), "zones %s: what is in order has moved", zones)
			distinct, mayFail := slices.Compact(slices.Sorted(slices.Values(zones))), 0
			for _, zone := range distinct {
				if !l.MayFail(string(zone)) {
					continue
				}
				mayFail++
				for _, s := range l.Shards {
					left := slices.DeleteFunc(s.Voters(), func(node string) bool { return l.Zones[node] == string(zone) })
					require.Greater(t, 2*len(left), len(s.Voters()), "zones %s without %c: %+v", zones, zone, s)
					require.GreaterOrEqual(t, len(s.Voters()), Replicas)
					require.Contains(t, s.Voters(), s.Preferred)
				}
			}
			if len(distinct) > 2 {
				require.Len(t, distinct, mayFail)
			} else if len(members) >= Replicas {
				require.Len(t, distinct, mayFail+1)
			}
		}
	}
}

func TestZonesTakeAsFewVotesAsPossible(t *testing.T) {
	for zones, voters := range map[string]int{"aabbcc": 6, "aabc": 3, "aabbc": 5, "aaabbc": 5, "aaaabc": 3, "aabb": 3, "aaab": 4, "aaaa": 4, "ab": 2} {
		require.Len(t, place(Layout{}.Grow("s", 3), inZones("", zones)).Shards[0].Voters(), voters, zones)
	}
}

func TestZonesCountOnceAllNodesHaveOne(t *testing.T) {
	members := inZones("", "aabbcc")
	members[5].Zone = ""
	require.False(t, place(Layout{}.Grow("s", 6), members).HasSites())
}

func TestOnlyASwitchoverMovesVotesToAnotherRegion(t *testing.T) {
	east, west := inZones("east", "abc"), inZones("west", "xyz")
	for i := range west {
		west[i].Votes = false
	}
	all := slices.Concat(east, west)
	l := place(Layout{}.Grow("s", 3), all)
	require.Equal(t, []string{"west0", "west1", "west2"}, l.Standby)

	mistyped := slices.Clone(all)
	mistyped[0].Region, mistyped[1].Region, mistyped[3].Region = "west", "eats", ""
	require.False(t, l.Differs(place(l, mistyped)))

	switched := place(l.SwitchTo("west", all), all)
	require.Equal(t, []string{"east0", "east1", "east2"}, switched.Standby)
	require.Equal(t, l.Standby, switched.Shards[2].Nodes)
	require.False(t, switched.Differs(place(switched, all)), "the votes have not moved yet")
	require.False(t, l.Differs(place(switched.SwitchTo("east", all), all)))

	west[0].Votes = true // the only voter of a recovered cluster
	recovered := place(l, west)
	require.Equal(t, "west", recovered.Region)
	require.Equal(t, l.Standby, recovered.Shards[0].Nodes)
}
