package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

func TestAMemberThatHearsOfARecoveryStopsForGood(t *testing.T) {
	old, now := noderecord.Record{Cluster: "old"}, noderecord.Record{Cluster: "old"}
	now.Secede(nil)
	member := New(Options{Record: old, Save: func(r noderecord.Record) error { old = r; return nil }})
	require.NoError(t, member.fence(&surveyResult{state: state{Record: noderecord.Record{Cluster: "other"}}}))
	require.ErrorIs(t, member.fence(&surveyResult{state: state{Record: now}}), ErrFenced)
	_, err := New(Options{Record: old}).Form(t.Context())
	require.ErrorIs(t, err, ErrFenced, "also where it reaches nobody")
}
