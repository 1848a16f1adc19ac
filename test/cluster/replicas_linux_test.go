package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
)

// twoSmall are the options of a cluster with two shards of small segments.
func (g group) twoSmall(more ...string) []string {
	return append([]string{"--set=shards=2", "--set=segment-bytes=1MiB", "--set=max-message-bytes=256KiB", g.join()}, more...)
}

// fill sends so many messages of 200 kB to each of two shards.
func (n *node) fill(count int) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, topic, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	})
	for i := range 2 * count {
		n.admin(func(ctx context.Context, a *admin.Client) error {
			route, err := a.Route(ctx, topic)
			if err != nil || len(route.WriteQueues()) < 2 {
				return errors.Join(err, errors.New("no route to both shards"))
			}
			_, err = a.Send(ctx, route.WriteQueues()[i%2], admin.Outgoing{Body: fmt.Appendf(nil, "%0200000d", i)})
			return err
		})
	}
}

func (n *node) awaitFile(name string, there bool) {
	n.t.Helper()
	eventually(n.t, func() error {
		if _, err := os.Stat(n.path(name)); (err == nil) != there {
			return fmt.Errorf("%s: %w", name, errors.Join(err, errors.New("not yet")))
		}
		return nil
	})
}

// The node that retention has overtaken is needed for the majority, so it has to vote again after its snapshots.
func TestANodeThatRetentionHasOvertakenTakesSnapshots(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g.start(g.twoSmall("--set=retention-bytes=2MiB")...)
	g[2].stop()
	g[0].fill(18)
	g[0].lead()
	g[0].awaitLog("old messages stay for a node that lacks them")
	const first = "/log/00000000000000000000.log"
	require.FileExists(t, g[0].path("data/broker-a"+first))
	for _, n := range g[:2] {
		n.kill()
		n.start(g.twoSmall("--set=retention-bytes=2MiB", "--set=retention-follower-wait=0s")...)
	}
	g[0].awaitFile("data/broker-a"+first, false)
	g[0].awaitFile("data/broker-b"+first, false)
	g[0].kill()
	g[1].kill()
	g[0].start(g.twoSmall()...)
	g[2].start(g.twoSmall()...)
	g[2].awaitLog("so it takes a snapshot")
	g[2].fill(1)
	before := g[0].read(topic)
	g[0].kill()
	g[1].start(g.twoSmall()...) // its logs are shorter, so the copies lead
	require.Equal(t, before, g[2].read(topic))
	require.Greater(t, len(before), 10)
}

func TestALearnerResumesItsCopyAndVotesOnlyWhenPromoted(t *testing.T) {
	t.Parallel()
	all := newGroup(t)
	g, learner := all[:2], all[2]
	g.start(g.twoSmall("--set=snapshot-bytes-per-second=1KiB")...)
	g[0].fill(12)
	learner.start(all.twoSmall("--learner")...)
	g[0].awaitAnswer("to "+learner.address+": ", "cluster", "status")
	learner.kill()
	for _, n := range g {
		n.stop()
	}
	g[0].damage("data/broker-a/log/00000000000001048576.log", 500_000)
	g[0].start(g.twoSmall()...)
	learner.start(all.twoSmall("--learner")...)
	learner.awaitLog("is damaged, and is not copied")
	learner.kill()
	g[1].start(g.twoSmall()...)
	learner.start(all.twoSmall("--learner")...)
	learner.awaitReady()
	require.Regexp(t, `"bytes":1\d{6},`, regexp.MustCompile(`copying the shard.*`).FindString(learner.said()), "it goes on at the damage")
	out, err := command(t.Context(), binary, "log", "verify", learner.path("data/broker-a")).CombinedOutput()
	require.NoError(t, err, "%s", out)

	g[0].awaitAnswer("is no member", "cluster", "promote", "nobody:1")
	g[0].awaitAnswer("would vote", "cluster", "promote", learner.address, "--dry-run")
	learns := func(n health.NodeStatus) bool { return n.Role == "learner" && n.Up && !n.CatchingUp }
	g[0].awaitStatus("copied", func(s health.Status) bool {
		return len(s.Shards) == 2 && slices.ContainsFunc(s.Shards[0].Nodes, learns) && slices.ContainsFunc(s.Shards[1].Nodes, learns)
	})
	g[0].awaitAnswer("votes. Now 3 of 3", "cluster", "promote", learner.address)
	g[0].kill()
	learner.fill(1)
	require.GreaterOrEqual(t, len(learner.read(topic)), 26)
}

func (n *node) damage(name string, at int64) {
	f, err := os.OpenFile(n.path(name), os.O_WRONLY, 0)
	require.NoError(n.t, err)
	_, err = f.WriteAt([]byte("what a bad disk might say"), at)
	require.NoError(n.t, errors.Join(err, f.Close()))
}

func (n *node) requireRecover(saying string, flag string) {
	n.t.Helper()
	out, _ := command(n.t.Context(), binary, "cluster", "recover", n.path("data"), flag).CombinedOutput()
	require.Contains(n.t, string(out), saying)
}

func TestASurvivorRecoversAllShardsAndFencesTheOthers(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	g[0].requireRecover("is no data folder", "--yes")
	require.NoDirExists(t, g[0].path("data"))
	g.start(g.twoSmall()...)
	g[2].kill() // so the survivor has all that is acknowledged
	g[0].fill(2)
	before := g[0].read(topic)
	g[0].requireRecover("is in use", "--yes")
	g[0].kill()
	g[0].requireRecover("still runs", "--yes")
	g[1].kill()
	g[0].requireRecover("Shard broker-b: its log ends with entry", "--dry-run")
	require.NoFileExists(t, g[0].path("data/node+recovered.txt"))
	for range 2 { // as after an interruption
		g[0].requireRecover("Start this node as before", "--yes")
	}
	statement, err := os.ReadFile(g[0].path("data/node+recovered.txt"))
	require.NoError(t, err)
	require.Contains(t, string(statement), g[1].address)

	g[0].start(g.twoSmall()...)
	require.Equal(t, before, g[0].read(topic))
	g[1].requireRecover("recovered already", "--yes")
	for _, n := range g[1:] {
		n.start(g.twoSmall()...)
	}
	for _, n := range g[1:] {
		n.requireExit(1, "was given up")
		require.NoError(t, os.RemoveAll(n.path("data")))
		n.start(g.twoSmall()...)
	}
	g[0].awaitAnswer("3 of 3 voters are ready: the cluster survives the failure of 1", "cluster", "status")
	g.awaitWhole()
	g[0].kill()
	require.Equal(t, before, g[1].read(topic))
}

func TestAMajorityThatWasOnlyKilledElectsWithAsync(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	options := g.twoSmall("--durability=async", "--sync-interval=1m")
	g.start(options...)
	g[0].fill(2)
	before := g[0].read(topic)
	for _, n := range g {
		n.awaitFile("data/broker-a/raft.boot", true)
		n.awaitFile("data/broker-b/raft.boot", true)
		n.kill()
	}
	g[0].start(options...)
	g[1].start(options...)
	require.Equal(t, before, g[1].read(topic))
}

func TestTheStatusSaysWhatAPowerCutMayHaveTaken(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	options := g.twoSmall("--durability=async")
	g.start(options...)
	filled := time.Now().Truncate(time.Millisecond)
	g[0].fill(1)
	require.Empty(t, g[0].awaitStatus("up", func(health.Status) bool { return true }).Losses)
	for _, n := range g {
		n.awaitFile("data/broker-b/raft.boot", true)
		n.kill()
		require.NoError(t, os.Remove(n.path("data/broker-b/raft.boot"))) // as after a new start of the machine
	}
	cut := time.Now()
	g.start(options...)
	losses := g[0].awaitStatus("warned", func(s health.Status) bool { return len(s.Losses) > 0 }).Losses
	require.Len(t, losses, 1)
	require.WithinRange(t, losses[0].Written, filled, cut)
	require.WithinRange(t, losses[0].Elected, cut, time.Now())
	require.Greater(t, losses[0].Position, int64(200_000))

	for _, n := range g { // each node keeps the report, whoever has made it
		eventually(t, func() error {
			var r noderecord.Record
			if err := daemon.ReadClusterFile(n.path("data"), &r); err != nil || len(r.Losses) == 0 {
				return errors.Join(err, errors.New("no loss is noted"))
			}
			return nil
		})
	}
	for _, n := range g {
		n.kill()
	}
	g[0].start(options...)
	g[0].awaitAnswer("broker-b may have lost messages", "cluster", "status")
	g[0].awaitAnswer(fmt.Sprintf(`"position": %d`, losses[0].Position), "cluster", "status", "--output=json")
}

func TestARollingUpgradeCopiesSnapshotsAndHasAWayBack(t *testing.T) {
	withMixableReleases(t, func(t *testing.T, old string) {
		t.Run("leaders are stopped", func(t *testing.T) { upgradeInTurn(t, old, false) })
		t.Run("leads are moved first", func(t *testing.T) { upgradeInTurn(t, old, true) })
	})
}

// upgradeInTurn has the Java client too if leads are moved: with one shard, its retries all go to the leader in its route.
func upgradeInTurn(t *testing.T, old string, moveLeads bool) {
	g := newGroup(t).running(old).form(1)
	l := startLoad(g)
	if moveLeads {
		l.addJava(g, true)
	}
	restart := func(n *node, program string, empty bool) {
		other := g.without(n)[0]
		if moveLeads {
			other.awaitAnswer("leads already", "cluster", "move-leader", other.address)
			l.settle(g)
		}
		n.stop()
		if empty {
			require.NoError(t, os.RemoveAll(n.path("data")))
		}
		n.program = []string{program}
		n.start(g.join())
		n.awaitReady()
		n.awaitAnswer("3 of 3", "cluster", "status")
		n.awaitAnswer("leads already", "cluster", "move-leader", n.address)
		l.awaitProgress()
	}
	restart(g[0], binary, true) // snapshots in both directions
	restart(g[2], old, true)
	restart(g[1], binary, false)
	g[1].admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, "meanwhile", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead})
	})
	restart(g[1], old, false) // there is still a way back
	restart(g[1], binary, false)
	restart(g[2], binary, false)
	l.check(g)
	require.Empty(t, l.errorsOf(javaPlain))
	g[0].awaitAnswer("2 shards are spread", "cluster", "rebalance", "--shards=2", "--yes")
	g[0].awaitAnswer("survives the failure of 1", "cluster", "status")
	format := 17 // in which the last release founds a cluster
	if old == os.Getenv(mixableVariable) {
		format = 5
	}
	for _, n := range g {
		folder, err := daemon.ReadNode(n.path("data"))
		require.NoError(t, err)
		require.Equal(t, format, folder.Format)
	}
}
