package cluster_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
)

// TestKillingTheLeaderLosesNothing logs the fail-over figures. They count when one of its clusters has the machine to itself.
func TestKillingTheLeaderLosesNothing(t *testing.T) {
	kills, err := strconv.Atoi(cmp.Or(os.Getenv("METAQ_FAILOVERS"), "5"))
	require.NoError(t, err)
	require.Positive(t, kills)
	withShards(t, func(t *testing.T, shards int) {
		for _, durability := range []string{"sync", "async"} {
			if long || (shards == 1) == (durability == "async") {
				t.Run("durability="+durability, func(t *testing.T) {
					t.Parallel()
					killLeaders(t, kills, shards, "--durability="+durability)
				})
			}
		}
	})
}

func killLeaders(t *testing.T, kills, shards int, durability string) {
	g := newGroup(t).form(shards, durability)
	l := startLoad(g)
	l.addJava(g, long && shards > 1)
	var elections []time.Duration
	sends := map[string][]time.Duration{} // from a kill until all senders go on
	for i := range kills {
		if long { // else failures come before the leads have gone back
			l.settle(g)
		}
		leader := g.at(g[0].awaitLeaders()[i%shards].Leader)
		pipe := startPipe(g.without(leader)[i%2], i%shards, fmt.Sprint("pipe-", i))
		before, killed := l.acks(), time.Now()
		leader.kill()
		g.without(leader)[0].awaitLeaders()
		elections = append(elections, time.Since(killed))
		pipe.check(killed, elections[i])
		l.awaitProgress()
		for name, acked := range l.acks() {
			for _, a := range acked[len(before[name]):] {
				sends[name] = append(sends[name], a.took)
			}
		}
		leader.start(g.join(), durability)
		g.awaitWhole()
	}
	t.Logf("fail-over: new leaders: %s", percentiles(elections))
	for _, name := range retrying {
		if len(sends[name]) > 0 {
			t.Logf("fail-over: sends of %s: %s; %d failed", name, percentiles(sends[name]), len(l.errorsOf(name)))
		}
	}
	if failed := l.errorsOf(javaPlain); long && shards > 1 && len(failed) > 0 { // with a single shard it has nowhere to retry
		t.Log("fail-over: the first error:", failed[0])
	}
	l.check(g)
}

func percentiles(all []time.Duration) string {
	slices.Sort(all)
	at := func(percent int) time.Duration { return all[(len(all)*percent-1)/100].Round(time.Millisecond) }
	return fmt.Sprintf("p50 %v, p99 %v, max %v of %d", at(50), at(99), at(100), len(all))
}

// TestAFrozenLeaderIsReplaced: its connections stay open, and it wakes up believing that it leads.
func TestAFrozenLeaderIsReplaced(t *testing.T) { withShards(t, freezeLeader) }

func freezeLeader(t *testing.T, shards int) {
	g := newGroup(t).form(shards)
	l := startLoad(g)
	leader := g.awaitWhole()
	leader.freeze()
	l.awaitProgress()
	leader.thaw()
	g.awaitWhole()
	l.check(g)
}

func TestRestartsNeedNoOrder(t *testing.T) { withShards(t, restartInAnyOrder) }

func restartInAnyOrder(t *testing.T, shards int) {
	g := newGroup(t).form(shards)
	l := startLoad(g)
	for tries, handedOver := 0, false; !handedOver; tries++ { // on a slow machine the stop may not wait for it
		require.Less(t, tries, 10)
		leader := g.awaitWhole()
		leader.stop()
		handedOver = strings.Contains(leader.said(), "the lead was handed over")
		l.awaitProgress()
		leader.start(g.join())
	}
	g.awaitWhole()
	for _, n := range g {
		n.kill()
	}
	g[2].start(g.join())
	g[2].awaitAnswer("the cluster needs 1 more to serve", "cluster", "status")
	_, err := g[2].ask("cluster", "status")
	require.ErrorContains(t, err, "there is no leader")
	g[0].start(g.join())
	l.awaitProgress()
	g[0].awaitAnswer("2 of 3 voters are ready: the cluster stops serving if one of them fails", "cluster", "status")
	g[1].start(g.join())
	g.awaitWhole()
	l.check(g)
}

func TestARollingRestartShowsNoError(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	next := filepath.Join(t.TempDir(), "metaq")
	require.NoError(t, testenv.Build(next, "next"))
	withShards(t, func(t *testing.T, shards int) {
		g := newGroup(t).form(shards)
		l := startLoad(g)
		l.addJava(g, shards > 1)
		for _, n := range g {
			l.settle(g)
			n.stop()
			l.awaitProgress()
			n.program = []string{next}
			n.start(g.join())
		}
		for _, n := range g.awaitBalance()[0].Nodes {
			require.Equal(t, "next", n.Version)
		}
		l.check(g)
		l.requireNoJavaError(shards)
	})
}

// requireNoJavaError holds where the client's retries have another shard to go to. With one, its sends fail until it polls the routes.
func (l *load) requireNoJavaError(shards int) {
	if shards > 1 {
		require.Empty(l.t, l.errorsOf(javaPlain))
	}
}
