package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

func TestSurvivorsAreChosenOnlyWithoutAMajority(t *testing.T) {
	nodes := func(up ...int) (all []surveyResult) { // 1 to 3 vote
		var known []noderecord.Member
		for id := range uint64(5) {
			known = append(known, noderecord.Member{ID: id + 1, Address: fmt.Sprint("n", id+1)})
			all = append(all, surveyResult{address: known[id].Address, err: errors.New("no answer")})
		}
		for _, id := range up {
			all[id-1].state = state{Record: noderecord.Record{Self: known[id-1], Cluster: "old", Known: known}, replicaState: replicaState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4, 5}}}
			all[id-1].err = nil
		}
		return all
	}
	choose := func(all []surveyResult) (takeover.Takeover, error) { return chooseSurvivors(&all[3].state, all) }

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
	all[4].Shards = map[string]noderecord.ShardRecord{"broker-b": {Held: true}}
	_, err = choose(all)
	require.ErrorContains(t, err, "n5 is starting", "its replica may be the only one that is left")
	all[4].Failed = map[string]string{"broker-b": "log is damaged"}
	_, err = choose(all)
	require.NoError(t, err, "a failed replica is not waited for")
	all[4].Failed, all[4].Replicas = nil, map[string]replicaState{"broker-b": {}}
	_, err = choose(all)
	require.NoError(t, err)

	all = nodes(1, 4, 5)
	all[0].replicaState, all[0].HasData = replicaState{}, true
	_, err = choose(all)
	require.ErrorContains(t, err, "n1 is starting", "it would be given up")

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

func TestAShardIsNotRecoveredWithoutAReplicaThatIsBeingOpened(t *testing.T) {
	s := surveyResult{address: "n1", state: state{replicaState: replicaState{Voters: []uint64{1, 2, 3}}}}
	s.Shards = map[string]noderecord.ShardRecord{"broker-b": {Held: true}}
	_, err := chooseSource(wire.Request{Shard: "broker-b"}, map[uint64]surveyResult{1: s})
	require.ErrorContains(t, err, "n1 is starting")

	s.Replicas = map[string]replicaState{"broker-b": s.replicaState}
	source, err := chooseSource(wire.Request{Shard: "broker-b"}, map[uint64]surveyResult{1: s})
	require.NoError(t, err)
	require.Equal(t, uint64(1), source)
}
