package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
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
