package cluster_test

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestKillingTheLeaderLosesNothing(t *testing.T) {
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("METAQ_FAILOVERS"), "5"))
	require.NoError(t, err)
	for _, durability := range []string{"sync", "async"} {
		t.Run(durability, func(t *testing.T) {
			t.Parallel()
			g := newGroup(t)
			g.start("--durability", durability)
			l := startLoad(g)
			var pauses []time.Duration
			for range rounds {
				leader := g.awaitWhole()
				leader.kill()
				killed := time.Now()
				l.awaitProgress()
				pauses = append(pauses, time.Since(killed).Round(10*time.Millisecond))
				leader.start(g.join(), "--durability", durability)
			}
			t.Log("all senders went on after", pauses)
			g.awaitWhole()
			l.check(g)
		})
	}
}

// TestAFrozenLeaderIsReplaced: its connections stay open, and it wakes up believing that it leads.
func TestAFrozenLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.start()
	l := startLoad(g)
	leader := g.awaitWhole()
	leader.signal(syscall.SIGSTOP)
	l.awaitProgress()
	leader.signal(syscall.SIGCONT)
	g.awaitWhole()
	l.check(g)
}

func TestRestartsNeedNoOrder(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.start()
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
