package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/shard"
)

// asIfUpgraded runs f while a node believes that another one reads a format. The lock keeps gossip from correcting that.
func asIfUpgraded(believer, other *site, format int, f func()) {
	believer.mu.Lock()
	defer believer.mu.Unlock()
	r := *believer.record.Load()
	r.Known = slices.Clone(r.Known)
	r.Known[slices.IndexFunc(r.Known, func(m Member) bool { return m.ID == other.Self().ID })].Format = format
	believer.record.Store(&r)
	f()
}

func TestANewerFormatWaitsForAllMembers(t *testing.T) {
	all, folder, diskErr := sites(t, 3), 0, error(nil)
	a := all[0].start(Options{Format: 6, Raise: func(format int) error { folder = format; return diskErr }}, all...)
	b, first := all[1].start(Options{Format: 5}, all...), all[2].start(Options{}, all...)
	for _, s := range all {
		require.NoError(t, s.form())
	}
	require.NoError(t, a.Require(firstFormat))
	require.ErrorIs(t, a.Require(5), shard.ErrOlderMember)
	require.ErrorContains(t, a.Require(5), first.address+" reads only up to 4")
	require.Zero(t, folder)
	require.Equal(t, first.shared(), a.shared(), "the first release demands that")

	asIfUpgraded(a, first, 6, func() {
		require.ErrorContains(t, a.Require(6), b.address+" reads only up to 5")
		diskErr = errors.New("no room")
		require.ErrorIs(t, a.Require(5), diskErr)
		diskErr, folder = nil, 0
		require.NoError(t, a.Require(5))
		require.Equal(t, 5, folder)
	})

	require.NoError(t, a.check(b.Self(), b.shared()))
	for _, pair := range [][2]*site{{a, first}, {first, a}} { // it was downgraded again
		_, err := pair[0].Dial(t.Context(), pair[1].Self().ID, purposeRaft)
		require.ErrorContains(t, err, "the release on "+first.address+" reads only up to 4: upgrade")
	}
	late := sites(t, 1)[0]
	require.ErrorContains(t, late.start(Options{}, a, late).form(), "the cluster has data of format 5")
}
