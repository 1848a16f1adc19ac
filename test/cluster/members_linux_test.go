package cluster_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/doctor"
)

func TestANodeWithDataGrowsToThree(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g[0].start("--set=segment-bytes=9MiB", "--set=packed-records=off", "--set=compress-after=off") // the others take that size, and do not raise the format of old data
	g[0].awaitReady()
	l := startLoad(g)
	g[0].kill()
	g.start()
	require.Contains(t, g[1].said(), "segment-bytes is not used")
	g[0].kill()
	l.check(g[1:])

	g[0].start()
	g[0].requireExit(1, "start it with --join")
	repair := doctor.Repair{Dir: g[0].path("data/broker-a/log"), Gaps: []doctor.Gap{{Entries: 1}}}
	require.ErrorContains(t, repair.Apply(), "belongs to a cluster")
	for _, n := range g {
		folder, err := daemon.ReadNode(n.path("data"))
		require.NoError(t, err)
		require.Equal(t, daemon.ClusterFormat, folder.Format, "older programs refuse it")
	}
}

func TestNodesAreReplacedAddedAndRemoved(t *testing.T) { withShards(t, changeMembers) }

func changeMembers(t *testing.T, shards int) {
	g := newGroup(t).form(shards)
	l := startLoad(g)
	if long {
		l.addJava(g, shards > 1)
	}

	l.settle(g)
	emptied := g.awaitWhole()
	emptied.kill()
	require.NoError(t, os.RemoveAll(emptied.path("data")))
	emptied.start(g.join())
	emptied.awaitAnswer("is a member", "cluster", "replace", emptied.address)
	l.settle(g)

	added, old := newNode(t), g.without(emptied)[0]
	g = append(g, added)
	old.awaitAnswer("would be a member", "cluster", "add", added.address, "--dry-run")
	added.start(g.join())
	old.awaitAnswer("is a member", "cluster", "add", added.address)
	l.settle(g)
	added.awaitAnswer("is no member", "cluster", "remove", "nobody:1", "--yes")
	added.awaitAnswer("would be removed. Then 3 of 3", "cluster", "remove", old.address, "--dry-run")
	if shards == 1 { // of several it leads one
		old.lead()
	}
	added.awaitAnswer("would move", "cluster", "move-leader", "--dry-run")
	g.awaitWhole()
	added.awaitAnswer("is no member", "cluster", "remove", old.address, "--yes")
	old.requireExit(1, "was removed from its cluster")
	old.start(g.join())
	old.requireExit(1, "was removed from its cluster")
	g = g.without(old)
	l.settle(g)

	added.kill()
	next := newNode(t)
	g = append(g.without(added), next)
	emptied.awaitAnswer("would be added, and then", "cluster", "replace", added.address, next.address, "--dry-run")
	next.start(g.join())
	emptied.awaitAnswer("is removed", "cluster", "replace", added.address, next.address, "--yes")
	g.awaitBalance()
	l.check(g)
	l.requireNoJavaError(shards)
}

func TestAStopEndsTheWaitForOtherNodes(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g[0].start(g.join())
	g[0].awaitAnswer("waits for the other nodes", "cluster", "status")
	g[0].stop()
	g[0].start() // the folder belongs to no cluster yet
	g[0].awaitReady()
	g[0].awaitAnswer("a single server", "cluster", "status")
}

// TestASurvivorGoesOnAlone does what the manual says about going back to a single server.
func TestASurvivorGoesOnAlone(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g[0].start() // so the log has changes of members
	g[0].awaitReady()
	g[0].kill()
	g.start()
	startLoad(g).check(g)
	survivor := g[2] // it has led last
	before := survivor.read(topic)
	for _, n := range g {
		n.kill()
	}
	require.NoError(t, os.Remove(survivor.path("data/node+cluster")))
	require.NoError(t, os.Remove(survivor.path("data/broker-a/raft.members")))
	survivor.start()
	require.Subset(t, survivor.read(topic), before)
	survivor.kill()
	g = group{survivor, newNode(t), newNode(t)}
	g.start()
	survivor.kill()
	require.Subset(t, g[1].read(topic), before)
}
