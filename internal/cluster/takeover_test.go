package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
)

func TestSurvivorsAreChosenOnlyWithoutAMajority(t *testing.T) {
	nodes := func(up ...int) (all []sighting) { // 1 to 3 vote
		var known []noderecord.Member
		for id := range uint64(5) {
			known = append(known, noderecord.Member{ID: id + 1, Address: fmt.Sprint("n", id+1)})
			all = append(all, sighting{address: known[id].Address, err: errors.New("no answer")})
		}
		for _, id := range up {
			all[id-1].state = state{Record: noderecord.Record{Self: known[id-1], Cluster: "old", Known: known}, replicaState: replicaState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4, 5}}}
			all[id-1].err = nil
		}
		return all
	}
	choose := func(all []sighting) (takeover.Takeover, error) { return chooseSurvivors(&all[3].state, all) }

	over, err := choose(nodes(3, 4, 5))
	require.NoError(t, err)
	require.Equal(t, []string{"n3", "n4", "n5"}, over.Addresses())
	require.Equal(t, []string{"n1", "n2"}, over.GivenUp)

	all := nodes(2, 3, 4)
	_, err = choose(all)
	require.ErrorContains(t, err, "2 of the cluster's 3 voters are in reach")
	all[1].InDoubt = true
	_, err = choose(all)
	require.NoError(t, err, "these two elect nobody")

	all = nodes(4, 5)
	all[4].Hears = []uint64{1, 2, 5}
	_, err = choose(all)
	require.ErrorContains(t, err, "in reach", "of another survivor")

	all = nodes(4, 5)
	all[0].err = handshake.ErrSecret
	_, err = choose(all)
	require.ErrorIs(t, err, handshake.ErrSecret)

	all = nodes(4, 5)
	for i := 3; i < 5; i++ {
		all[i].Cluster, all[i].replicaState = "new", replicaState{}
		all[i].Pending = &takeover.Pending{Takeover: takeover.Takeover{From: "old", Nodes: []takeover.Node{{ID: 4, Address: "n4"}, {ID: 5, Address: "n5"}}}}
	}
	_, err = choose(all)
	require.ErrorContains(t, err, "under way")
	all[4].err = errors.New("no answer")
	over, err = choose(all)
	require.NoError(t, err)
	require.Equal(t, takeover.Takeover{From: "old", Nodes: []takeover.Node{{ID: 4, Address: "n4"}}, GivenUp: []string{"n5"}}, over)
}
