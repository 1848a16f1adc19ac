package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/commitlog"
)

func numbered(id uint64) noderecord.Member {
	return noderecord.Member{ID: id, Address: fmt.Sprint("node-", id)}
}

// replicaAt is the state of a node. Without voters, its replica is closed.
func replicaAt(id, term uint64, voters ...uint64) *state {
	return &state{Record: noderecord.Record{Self: numbered(id)}, replicaState: replicaState{Term: term, Voters: voters}}
}

func TestALostVoteIsRestoredOnlyIfNoCandidateCanBeMissed(t *testing.T) {
	self := &noderecord.Record{Self: numbered(1), Known: []noderecord.Member{numbered(2), numbered(3), numbered(4), numbered(5)}}
	two, three, five := []uint64{1, 2}, []uint64{1, 2, 3}, []uint64{1, 2, 3, 4, 5}
	leader, newDisk := replicaAt(2, 4, three...), replicaAt(9, 0)
	leader.Leading, newDisk.Self.Address = true, numbered(3).Address
	for name, c := range map[string]struct {
		own      []uint64
		others   []*state
		term     uint64
		obstacle string
	}{
		"a candidate":               {three, []*state{leader, replicaAt(3, 6, three...)}, 6, ""},
		"a voter is down":           {three, []*state{leader}, 0, "start or remove node-3"},
		"the members are lost too":  {nil, []*state{leader}, 0, "start or remove node-3"},
		"nothing is known":          {nil, nil, 0, "another replica runs"},
		"a closed replica of three": {three, []*state{leader, replicaAt(3, 0)}, 0, "repair node-3"},
		"a new disk":                {three, []*state{leader, newDisk}, 0, "repair node-3"},
		"a closed replica of five":  {five, []*state{replicaAt(2, 4, five...), replicaAt(3, 0), replicaAt(4, 5, five...), replicaAt(5, 4, five...)}, 5, ""},
		"two voters":                {two, []*state{replicaAt(2, 4, two...)}, 4, ""},
		"the only voter":            {[]uint64{1}, nil, 0, ""},
		"removed voters":            {five, []*state{leader, replicaAt(3, 4, three...)}, 4, ""},
		"a stale follower":          {five, []*state{replicaAt(2, 4, three...), replicaAt(3, 4, three...)}, 0, "node-4, node-5"},
	} {
		term, obstacle := highestTerm(self, c.own, c.others)
		require.Equal(t, c.term, term, name)
		require.Equal(t, c.obstacle == "", obstacle == "", "%s: %s", name, obstacle)
		require.Contains(t, obstacle, c.obstacle, name)
	}
}

func TestAReplicaIsKeptWhileNoOtherIsKnownToBeIntact(t *testing.T) {
	leader, follower := replicaAt(2, 4, 1, 2, 3), replicaAt(3, 4, 1, 2, 3)
	leader.Leading, leader.DamagedBytes, follower.InDoubt = true, 100, true
	require.Contains(t, awaitedLeader(commitlog.Header{}, []*state{leader, follower}), "has no damage")
}

func TestAReplicaGoesWithoutALeaderOnlyIfItsVoteIsNeededAndItsLogIsNot(t *testing.T) {
	own := commitlog.Header{Term: 4, Position: 900, Size: 100}
	for name, c := range map[string]struct {
		change func(sure, doubtful *state)
		goes   bool
	}{
		"an equal log":             {func(*state, *state) {}, true},
		"a longer log in doubt":    {func(s, d *state) { s.LogEnd, d.LogEnd = 900, 1100 }, true},
		"a later term":             {func(s, _ *state) { s.LastTerm, s.LogEnd = 5, 800 }, true},
		"only shorter logs":        {func(s, _ *state) { s.LogEnd = 999 }, false},
		"an earlier term":          {func(s, _ *state) { s.LastTerm, s.LogEnd = 3, 2000 }, false},
		"damage in the equal log":  {func(s, _ *state) { s.DamagedBytes = 1 }, false},
		"the others can elect":     {func(_, d *state) { d.InDoubt = false }, false},
		"a closed replica":         {func(_, d *state) { d.replicaState = replicaState{} }, false},
		"a voter that is not here": {func(s, _ *state) { s.Outgoing = []uint64{4} }, false},
		"the replica has no vote":  {func(s, d *state) { s.Voters, d.Voters = []uint64{2, 3}, []uint64{2, 3} }, false},
	} {
		sure, doubtful := replicaAt(2, 5, 1, 2, 3), replicaAt(3, 5, 1, 2, 3)
		sure.LastTerm, sure.LogEnd = 4, 1000
		doubtful.LastTerm, doubtful.LogEnd, doubtful.InDoubt = 4, 500, true
		c.change(sure, doubtful)
		require.Equal(t, c.goes, isNeededAndSurpassed(1, own, []*state{sure, doubtful}), name)
	}
}
