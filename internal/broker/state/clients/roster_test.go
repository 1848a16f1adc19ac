package clients

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/testing/testenv"
)

func speaking(protocol, id string, peer Peer) *Client {
	c := &Client{ID: id, Peer: peer}
	c.identity.Store(&Identity{Protocol: protocol})
	return c
}

func TestAGRPCMemberCostsTheSameInALargeGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, calls := newTable(), new(atomic.Int32)
		join := func(id string) *Client {
			c := speaking(admission.GRPC, id, told{n: calls})
			table.beat(c, &Heartbeat{Consumers: []*Consumer{{Group: "G", Type: ConsumePop, Subscriptions: []Subscription{{Topic: "T"}}}}})
			table.report("G")
			table.notify("G")
			return c
		}
		costAt := func(members int) int64 {
			for i := table.Size("G"); i < members; i++ {
				join(fmt.Sprint(i))
			}
			return testenv.Allocated(func() {
				for range 100 {
					table.leave(join("visitor"), "", "", true)
					table.report("G")
				}
			})
		}
		small := costAt(200)
		require.Less(t, costAt(2000), 2*small)
		require.Zero(t, calls.Load(), "they divide no queues")
	})
}

func TestTheRosterAgreesWithTheMembers(t *testing.T) {
	table, random := newTable(), rand.New(rand.NewPCG(1, 2))
	var all []*Client
	for i := range 8 {
		all = append(all, speaking([]string{admission.GRPC, admission.Classic}[i%2], fmt.Sprint(i%3), nil))
	}
	var reported conflictInputs
	for range 2000 {
		c := all[random.IntN(len(all))]
		if random.IntN(2) == 0 {
			table.leave(c, "", "G", false)
		} else {
			table.beat(c, &Heartbeat{Consumers: []*Consumer{{
				Group: "G", Type: []string{ConsumePop, ConsumeActively}[random.IntN(2)], Model: []string{Clustering, Clustering, Broadcasting}[random.IntN(3)],
				Subscriptions: []Subscription{{Topic: fmt.Sprint("T", random.IntN(2))}},
			}}})
		}
		members, r := table.Members("G"), table.rosterOf("G")
		var want conflictInputs
		subgroups := map[string]int{}
		for _, m := range members {
			want.twins = want.twins || slices.ContainsFunc(members, func(o Member) bool { return o != m && o.Client.ID == m.Client.ID && !o.Client.IsSameProcess(m.Client) })
			want.mixed = want.mixed || m.Consumer.Model != members[0].Consumer.Model
			if m.Consumer.subgroup != "" {
				subgroups[m.Consumer.subgroup]++
			}
			_, pulls := r.pullers[m.Client]
			require.Equal(t, !m.Client.Traits().PopsOnly && m.Consumer.Type != ConsumePop, pulls)
			require.Contains(t, r.byID[m.Client.ID], m.Client)
		}
		want.subgroups = len(subgroups)
		require.Equal(t, want, r.shape())
		require.Len(t, members, r.members)
		for _, g := range table.splits["G"].All() {
			require.Equal(t, subgroups[g.Name], g.Members)
		}
		require.True(t, table.takeUnreported("G") || want == reported)
		reported = want
	}
	for _, c := range all {
		table.leave(c, "", "", true)
	}
	require.Empty(t, table.rosters)
}
