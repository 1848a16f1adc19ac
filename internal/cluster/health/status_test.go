package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

func TestToleranceCountsOnlyVotesThatCount(t *testing.T) {
	kinds := map[rune]NodeStatus{'u': {Up: true}, 'd': {}, 'c': {Up: true, CatchingUp: true}, 'l': {Up: true, Role: RoleLearner}}
	for states, want := range map[string]int{"u": 0, "uu": 0, "ud": -1, "uuu": 1, "uuc": 0, "ull": 0, "udc": -1, "uuuu": 1, "uuuuu": 2} {
		var nodes []NodeStatus
		for _, s := range states {
			nodes = append(nodes, kinds[s])
		}
		spare, _ := Tolerance(nodes)
		require.Equal(t, want, spare, states)
	}
}

func TestAZoneWithoutANodeThatAnswersIsDown(t *testing.T) {
	lines := func(up ...bool) (list []string) {
		var s Status
		for i, zone := range []string{"a", "b", "c"} {
			s.Nodes = append(s.Nodes, NodeStatus{Member: noderecord.Member{Zone: zone}, Up: up[i]})
		}
		s.Shards = []ShardStatus{{Name: "broker-a", Nodes: s.Nodes}}
		s.JudgeSites(placement.Layout{}, nil)
		for _, z := range s.Zones {
			line, _, _ := strings.Cut(z.String(), ":")
			list = append(list, strings.TrimSuffix(line, " now"))
		}
		return list
	}
	require.Equal(t, "the loss of zone a is survived", lines(true, true, true)[0])
	require.Equal(t, []string{"zone a is down", "zone b must not fail", "zone c must not fail"}, lines(false, true, true))
}

func TestOnlyIntactLogsAreSpareCopies(t *testing.T) {
	intact := NodeStatus{Role: RoleFollower, Up: true}
	waiting, lost := intact, intact
	waiting.DamagedBytes, lost.DamagedBytes, lost.LostBytes = 10, 10, 10
	require.Equal(t, 1, SpareCopies([]NodeStatus{intact, intact, waiting}))
	require.Equal(t, 0, SpareCopies([]NodeStatus{intact, waiting, waiting}))
	require.Equal(t, 0, SpareCopies([]NodeStatus{waiting, waiting, {}}))
	require.Equal(t, 2, SpareCopies([]NodeStatus{lost, lost, lost}), "no further failure loses those bytes")
}
