package cluster

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
)

// hearing is node id of three, with a replica of broker-b that node 2 leads.
func hearing(id uint64, hears ...uint64) peer {
	r := replicaState{Term: 1, Leader: 2, Leading: id == 2, Voters: []uint64{1, 2, 3}}
	return peer{ip: netip.AddrFrom4([4]byte{10, 0, 0, byte(id)}), state: &state{
		Record:       noderecord.Record{Self: noderecord.Member{ID: id}, Shards: map[string]noderecord.ShardRecord{"broker-b": {Port: 11011, Held: true, Epoch: 1}}},
		replicaState: r, Replicas: map[string]replicaState{"broker-b": r}, Hears: hears,
	}}
}

func TestALeadLeavesABrokenLink(t *testing.T) {
	for name, c := range map[string]struct {
		peers map[uint64]peer
		to    uint64
	}{
		"all links work":    {map[uint64]peer{1: hearing(1, 1, 2, 3), 2: hearing(2, 1, 2, 3), 3: hearing(3, 1, 2, 3)}, 0},
		"a node is down":    {map[uint64]peer{2: hearing(2, 2, 3), 3: hearing(3, 2, 3)}, 0},
		"broken both ways":  {map[uint64]peer{2: hearing(2, 2, 3), 3: hearing(3, 1, 2, 3)}, 3},
		"leader is unheard": {map[uint64]peer{1: hearing(1, 1, 3), 2: hearing(2, 1, 2, 3), 3: hearing(3, 1, 2, 3)}, 3},
	} {
		v := &view{peers: c.peers}
		require.Equal(t, c.to, v.betterConnected("broker-b", c.peers[2].replica("broker-b")), name)
		require.Equal(t, c.to != 0, v.worseConnected("broker-b", 2, 3), name)
	}
}

func TestRoutesNameALeaderThatOnlyAnotherNodeHears(t *testing.T) {
	third := &view{peers: map[uint64]peer{1: hearing(1, 1, 3), 2: hearing(2, 2, 3), 3: hearing(3, 1, 2, 3)}}
	third.peers[3].Leaders = third.relayedLeaders(third.peers[3].Shards)
	first := &view{peers: maps.Clone(third.peers)}
	delete(first.peers, 2)
	require.Equal(t, Endpoint{noderecord.ShardRecord{Port: 11011}, netip.MustParseAddr("10.0.0.2")}, first.endpoint("broker-b"))
}

func TestABrokenLinkLeavesNoFailureToSpare(t *testing.T) {
	found := map[uint64]surveyResult{1: {state: *hearing(1, 1, 3).state}, 2: {state: *hearing(2, 1, 2, 3).state}, 3: {state: *hearing(3, 1, 2, 3).state}}
	nodes := []health.NodeStatus{
		{Member: noderecord.Member{ID: 1, Address: "a"}, Role: health.RoleFollower, Up: true}, {Member: noderecord.Member{ID: 2, Address: "b"}, Role: health.RoleLeader, Up: true},
		{Member: noderecord.Member{ID: 3, Address: "c"}, Role: health.RoleFollower, Up: true},
	}
	markBrokenLinks(nodes, found)
	spare, _ := health.Tolerance(nodes)
	require.Zero(t, spare)
	require.Contains(t, nodes[0].Problem, "its link to b is broken")
}

func TestOnlyAShardWithoutAMajorityCannotElect(t *testing.T) {
	shard, n := &placement.Shard{Name: "broker-b", Founders: []uint64{1, 2, 3}, Epoch: 1}, new(Node)
	inDoubt := func(id uint64) peer {
		p := hearing(id)
		p.Replicas["broker-b"] = replicaState{InDoubt: true, Voters: shard.Founders}
		return p
	}
	failed := hearing(2)
	failed.Failed = map[string]string{"broker-b": "damaged"}
	for name, c := range map[string]struct {
		peers map[uint64]peer
		can   bool
	}{
		"two run":      {map[uint64]peer{1: hearing(1), 2: hearing(2)}, true},
		"one failed":   {map[uint64]peer{1: hearing(1), 2: failed}, false},
		"one in doubt": {map[uint64]peer{1: hearing(1), 2: inDoubt(2)}, false},
		"all in doubt": {map[uint64]peer{1: inDoubt(1), 2: inDoubt(2), 3: inDoubt(3)}, true},
	} {
		require.Equal(t, c.can, n.electionObstacle(&view{peers: c.peers}, shard) == "", name)
	}
}
