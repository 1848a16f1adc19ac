package cluster

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStateThatHasOnlyProgressedTravelsAsAnAdvance(t *testing.T) {
	n := New(Options{Shard: "a"})
	at := func(applied int64, term uint64) *state {
		control := replicaState{Term: 1, Voters: []uint64{1, 2, 3}, progress: progress{Applied: applied}}
		return &state{replicaState: control, Hears: []uint64{1, 2}, Replicas: map[string]replicaState{"a": control, "b": {Term: term}}}
	}
	a, ok := at(10, 1).advanceTo(at(20, 1), "a")
	require.True(t, ok)
	chunk, err := json.Marshal(a)
	require.NoError(t, err)
	require.JSONEq(t, `{"progress":{"a":{"applied":20,"logStart":0,"logEnd":0}}}`, string(chunk))
	next, err := n.decodeState(at(10, 1), chunk)
	require.NoError(t, err)
	require.Equal(t, at(20, 1), next)
	_, err = n.decodeState(nil, chunk)
	require.Error(t, err)
	_, ok = at(10, 1).advanceTo(at(20, 2), "a")
	require.False(t, ok)
}
