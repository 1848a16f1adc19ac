package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// asIfSeenWith runs f while a node believes that another one reads a format. The lock keeps gossip from correcting that.
func asIfSeenWith(believer, other *site, format int, f func()) {
	believer.mu.Lock()
	defer believer.mu.Unlock()
	r := *believer.record.Load()
	r.Known = slices.Clone(r.Known)
	r.Known[slices.IndexFunc(r.Known, func(m noderecord.Member) bool { return m.ID == other.Self().ID })].Format = format
	believer.record.Store(&r)
	f()
}

func TestANewerFormatWaitsForAllMembers(t *testing.T) {
	const next, afterNext = oldestFormat + 1, oldestFormat + 2
	all, folder, diskErr := sites(t, 3), 0, error(nil)
	a := all[0].start(Options{Format: afterNext, Version: "1.2.0", Raise: func(format int) error { folder = format; return diskErr }}, all...)
	b, previous := all[1].start(Options{Format: next}, all...), all[2].start(Options{}, all...)
	for _, s := range all {
		require.NoError(t, s.form())
	}
	readsOnly := func(s *site) string { return fmt.Sprintf("%s reads only up to %d", s.address, s.opts.Format) }
	require.NoError(t, a.RequireFormat(firstFormat))
	require.ErrorIs(t, a.RequireFormat(next), shard.ErrOlderMember)
	require.ErrorContains(t, a.RequireFormat(next), readsOnly(previous)+". Nothing was changed; upgrade that node to version 1.2.0")
	require.Zero(t, folder)

	asIfSeenWith(a, previous, afterNext, func() {
		require.ErrorContains(t, a.RequireFormat(afterNext), readsOnly(b))
		diskErr = errors.New("no room")
		require.ErrorIs(t, a.RequireFormat(next), diskErr)
		diskErr, folder = nil, 0
		require.NoError(t, a.RequireFormat(next))
		require.Equal(t, next, folder)
	})

	require.NoError(t, a.check(b.Self(), b.shared()))
	require.ErrorContains(t, a.check(previous.Self(), previous.shared()), "upgrade metaq there to version 1.2.0")
	require.ErrorContains(t, previous.check(a.Self(), a.shared()), "upgrade metaq there to the version of the other nodes")
	for _, pair := range [][2]*site{{a, previous}, {previous, a}} { // it was downgraded again
		_, err := pair[0].Dial(t.Context(), pair[1].Self().ID, purposeRaft)
		require.ErrorContains(t, err, "the release on "+readsOnly(previous)+": upgrade")
	}
	late := sites(t, 1)[0]
	require.ErrorContains(t, late.start(Options{}, a, late).form(), fmt.Sprint("the cluster has data of format ", next))
}

const bothWays = " runs a release older than 52fa6c68, which cannot share a cluster with this one: upgrade all nodes to 52fa6c68 first, " +
	"or stop all nodes and upgrade them together"

// restartWith has a node tell another format from now on.
func (s *site) restartWith(format int) {
	require.NoError(s.t, s.commit(func(r *noderecord.Record) { r.Self.Format = format }))
	s.Refresh()
}

func TestAMemberOlderThanTheOldestReleaseIsRefused(t *testing.T) {
	for _, format := range []int{0, 5, oldestFormat - 1} {
		a, old, _ := three(t)
		hears := func() bool { return slices.Contains(a.heard(), old.Self().ID) }
		require.Eventually(t, hears, time.Minute, 10*time.Millisecond)
		old.restartWith(format)
		require.Eventually(t, func() bool { m, _ := a.Member(old.Self().ID); return m.Format == format && !hears() }, time.Minute, 10*time.Millisecond)

		for _, pair := range [][2]*site{{a, old}, {old, a}} {
			_, err := pair[0].Dial(t.Context(), pair[1].Self().ID, purposeRaft)
			require.ErrorContains(t, err, old.address+bothWays)
		}
		require.ErrorContains(t, a.obstacle(&surveyResult{state: *old.state()}), old.address+bothWays)
		late := sites(t, 1)[0]
		require.ErrorContains(t, late.start(Options{}, old, late).form(), old.address+bothWays)

		old.restartWith(oldestFormat)
		require.Eventually(t, hears, time.Minute, 10*time.Millisecond)
	}
}

func TestNodesThatWereUpgradedTogetherReachEachOther(t *testing.T) {
	a, b, _ := three(t)
	asIfSeenWith(a, b, 5, func() {
		m, _ := a.Member(b.Self().ID)
		require.Error(t, checkRelease(m))
		require.NoError(t, a.confirmRelease(t.Context(), m))
	})
}
