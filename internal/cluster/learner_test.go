package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

func TestALearnerIsNoFounder(t *testing.T) {
	all := sites(t, 2)
	learner, voter := all[0].start(Options{Learner: true}, all...), all[1].start(Options{}, all...)
	require.NoError(t, voter.form())
	require.NoError(t, learner.form())
	require.Equal(t, []uint64{voter.Self().ID}, learner.state().Voters)
	for _, data := range []bool{false, true} {
		two := sites(t, 2)
		two[0].start(Options{Learner: !data}, two...)
		require.ErrorIs(t, two[1].start(Options{Learner: true, HasData: data}, two...).form(), errLearnerFounds)
	}
}

func TestANodeIsSavedBeforeItIsAdmitted(t *testing.T) {
	all := sites(t, 2)
	full := errors.New("the disk is full")
	voter := all[0].start(Options{Save: func(r noderecord.Record) error {
		if slices.ContainsFunc(r.Known, func(m noderecord.Member) bool { return m.Address == all[1].address }) {
			return full
		}
		return nil
	}}, all[0])
	require.NoError(t, voter.form())
	learner := all[1].start(Options{Learner: true}, all...)
	require.NoError(t, learner.form())
	require.ErrorIs(t, voter.admit(t.Context(), learner.address), full)
	require.Empty(t, voter.state().Learners)
}
