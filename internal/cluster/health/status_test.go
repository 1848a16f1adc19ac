package health

import (
	"testing"

	"github.com/stretchr/testify/require"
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
