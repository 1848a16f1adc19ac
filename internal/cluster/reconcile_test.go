package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

func TestALeadReturnsOnlyToANodeThatCanKeepIt(t *testing.T) {
	own := replicaState{Term: 1, Leader: 1, progress: progress{Applied: 100}, Voters: []uint64{1, 2, 3}}
	fit := state{Record: noderecord.Record{Self: noderecord.Member{ID: 2}}, Process: "first", replicaState: own}
	var h handBack
	now := time.Now()
	waited := func(preferred state) (d time.Duration) {
		for own.Term++; d < time.Hour && !h.due(own, &preferred, 1, now); d += retryPause {
			now = now.Add(retryPause)
		}
		return d
	}
	for _, spoil := range []func(*state){
		func(s *state) { s.Stopping = true }, func(s *state) { s.InDoubt = true }, func(s *state) { s.Full = true }, func(s *state) { s.Applied = 99 },
	} {
		unfit := fit
		spoil(&unfit)
		require.Equal(t, time.Hour, waited(unfit))
	}
	for lost := range 10 {
		require.Equal(t, min(minReturnPause<<lost, maxReturnPause), waited(fit))
		h.offered(now)
	}
	fit.Process = "restarted"
	require.Equal(t, minReturnPause, waited(fit))
}

// Else `cluster remove` and `replace` would wait for as long as that disk is full.
func TestNobodyWaitsForALeadToReturnToAFullDisk(t *testing.T) {
	node := func(id uint64, r replicaState) peer {
		r.Term, r.Leader, r.Leading = 1, 1, id == 1
		return peer{state: &state{Record: noderecord.Record{Self: noderecord.Member{ID: id}}, Replicas: map[string]replicaState{"broker-a": r}}}
	}
	v := view{peers: map[uint64]peer{
		1: node(1, replicaState{}), 2: node(2, replicaState{}), 3: node(3, replicaState{Full: true}), 4: node(4, replicaState{Refusing: true}),
	}}
	for preferred, awaits := range map[uint64]bool{1: false, 2: true, 3: false, 4: false, 5: false} {
		require.Equal(t, awaits, v.awaitsLead(preferred, "broker-a"), "node %d", preferred)
	}
}
