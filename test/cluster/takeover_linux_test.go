package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/cluster/health"
)

const fencedText = "was given up by"

// awaitLearners waits until each shard has so many replicas that have all of its log, or are in sync under load.
func (n *node) awaitLearners(replicas int, idle bool) {
	n.t.Helper()
	n.awaitStatus("copied", func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
			return len(s.Nodes) != replicas || slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return !n.Up || n.CatchingUp || idle && n.BehindBytes > 0 })
		})
	})
}

func (n *node) must(args ...string) string {
	n.t.Helper()
	out, err := n.ask(args...)
	require.NoError(n.t, err)
	return out
}

// salvage returns how many messages of another node's folder the node's cluster has stored.
func (n *node) salvage(from *node, environment ...string) (stored int) {
	n.t.Helper()
	cmd := command(n.t.Context(), binary, "cluster", "salvage", from.path("data"), "--yes", "--output=json", "--server", n.address)
	cmd.Env, cmd.Stderr = append(cmd.Env, environment...), n.t.Output()
	out, err := cmd.Output()
	require.NoError(n.t, err)
	var result struct{ Stored map[string]int }
	require.NoError(n.t, json.Unmarshal(out, &result))
	for _, count := range result.Stored {
		stored += count
	}
	return stored
}

func (n *node) putSingleQueues(name string) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutTopic(ctx, name, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite})
	})
}

// sendSix sends messages named after a prefix, two to each of three shards.
func (g group) sendSix(topic, prefix string) (bodies []string) {
	t := g[0].t
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(t, err)
	defer c.Shutdown(t.Context())
	p, err := c.Producer(client.Retries(100), client.SendLimit(limit), client.Pick(func(_ *client.Message, queues []client.Queue) int { return len(bodies) % len(queues) }))
	require.NoError(t, err)
	for i := range 6 {
		_, err := p.Send(t.Context(), &client.Message{Topic: topic, Body: fmt.Append(nil, prefix, i)})
		require.NoError(t, err)
		bodies = append(bodies, fmt.Sprint(prefix, i))
	}
	return bodies
}

// The survivors' logs end at different moments: the first learner misses more than the second, and the control shard misses a topic that the other
// shards have.
func TestTakeoverKeepsTheBestLogsAndSalvageAddsTheRestOnce(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	t.Parallel()
	old, standby := newGroup(t).form(3), group{newNode(t), newNode(t)}
	join := slices.Concat(old, standby).join()
	for _, n := range standby {
		n.start(join, "--learner")
	}
	old[0].putSingleQueues(topic)
	sent := old.sendSix(topic, "shared")
	old[0].awaitLearners(5, true)
	_, err := standby[0].ask("cluster", "takeover", "--yes")
	require.ErrorContains(t, err, "3 of the cluster's 3 voters are in reach")
	_, err = standby[0].ask("cluster", "salvage", old[0].path("data"), "--yes")
	require.ErrorContains(t, err, "has not taken over")

	standby[0].stop()
	standby[1].stop()
	control := standby[1].path("data/broker-a")
	require.NoError(t, os.CopyFS(standby[1].path("control"), os.DirFS(control)))
	standby[1].start(join)
	old[0].putSingleQueues("orphan")
	orphaned := old.sendSix("orphan", "orphan")
	sent = append(sent, old.sendSix(topic, "second")...)
	old[0].awaitCopied(standby[1])
	standby[1].stop()
	require.NoError(t, os.RemoveAll(control))
	require.NoError(t, os.Rename(standby[1].path("control"), control))
	old[0].putSingleQueues("late")
	late := old.sendSix("late", "late")
	sent = append(sent, old.sendSix(topic, "third")...)
	for _, n := range old {
		n.kill()
	}

	for _, n := range standby {
		n.start(join)
	}
	standby.awaitOpen()
	statement := standby[0].must("cluster", "takeover", "--dry-run")
	require.Contains(t, statement, "broker-b: the log of "+standby[1].address+" is kept")
	require.Contains(t, statement, "keep serving their clients and firing timers")
	require.Contains(t, standby[0].must("cluster", "takeover", "--yes"), "has taken from other shards: orphan")
	require.Len(t, standby[0].read(topic), 10, "all shared messages, and the second ones of two shards")
	require.Len(t, standby[0].read("orphan"), 4)

	_, err = standby[0].ask("cluster", "salvage", standby[1].path("data"), "--yes")
	require.ErrorContains(t, err, "belongs to a survivor")
	stranger := newNode(t)
	stranger.start("--join="+stranger.address, "--set=join-nodes=1")
	stranger.awaitReady()
	_, err = standby[0].ask("cluster", "salvage", stranger.path("data"), "--yes")
	require.ErrorContains(t, err, "belongs to a foreign cluster")
	_, err = standby[0].ask("cluster", "salvage", t.TempDir(), "--yes")
	require.ErrorContains(t, err, "is no data folder")
	require.Contains(t, standby[0].must("cluster", "salvage", old[0].path("data"), "--dry-run", "--limit=3"), "3 of 1")

	require.Equal(t, 16, standby[0].salvage(old[0])+standby[1].salvage(old[1])+standby[0].salvage(old[2]))
	require.Zero(t, standby[1].salvage(old[0]))
	for name, bodies := range map[string][]string{topic: sent, "orphan": orphaned, "late": late} {
		require.ElementsMatch(t, bodies, slices.Collect(maps.Values(standby[0].read(name))), name)
	}

	old[0].start(join)
	old[0].requireExit(1, fencedText)
	status := standby[1].awaitStatus("told", func(s health.Status) bool { return len(s.Takeovers[0].Fenced) > 0 && s.Takeovers[0].Messages() == 16 })
	require.Equal(t, []string{old[0].address}, status.Takeovers[0].Fenced)
	old[0].runLocal("cluster", "rejoin", old[0].path("data"), "--yes")
	old[0].start(old.join())
	append(standby, old[0]).awaitWhole()
	require.Contains(t, old[0].must("cluster", "status"), "salvaged messages: ")
}

func TestTakeoverRepeatsADeletionThatOnlyTheControlShardHas(t *testing.T) {
	t.Parallel()
	old, standby := newGroup(t).form(3), newNode(t)
	join := append(slices.Clone(old), standby).join()
	standby.start(join, "--learner")
	old[0].putSingleQueues("deleted")
	old[0].must("group", "create", "leavers")
	old.sendSix("deleted", "old")
	old[0].awaitLearners(4, true)
	old[0].awaitCopied(standby)

	standby.stop()
	lagging := standby.path("data/broker-b")
	require.NoError(t, os.CopyFS(standby.path("lagging"), os.DirFS(lagging)))
	standby.start(join)
	old[0].must("topic", "delete", "deleted", "--yes")
	old[0].must("group", "delete", "leavers", "--yes")
	old[0].putSingleQueues(topic)
	old[0].awaitCopied(standby)
	standby.stop()
	require.NoError(t, os.RemoveAll(lagging))
	require.NoError(t, os.Rename(standby.path("lagging"), lagging))
	for _, n := range old {
		n.kill()
	}

	standby.start(join)
	group{standby}.awaitOpen()
	require.NotContains(t, standby.must("cluster", "takeover", "--yes"), "has taken from other shards")
	require.NotContains(t, standby.must("topic", "list"), "deleted")
	require.NotContains(t, standby.must("group", "list"), "leavers")
}

// awaitCopied waits until a learner has all entries of all shards.
func (n *node) awaitCopied(learner *node) {
	n.awaitStatus("copied", func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
			return slices.ContainsFunc(s.Nodes, func(n health.NodeStatus) bool { return n.Address == learner.address && (!n.Up || n.BehindBytes > 0) })
		})
	})
}

// awaitOpen waits until the nodes have opened the logs of three shards.
func (g group) awaitOpen() {
	for _, n := range g {
		n.awaitStatus("open", func(s health.Status) bool {
			return len(s.Shards) == 3 && !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool {
				return !slices.ContainsFunc(s.Nodes, func(o health.NodeStatus) bool { return o.Address == n.address && o.Up })
			})
		})
	}
}

// The main region is first cut off from the standby, so that it acknowledges what the standby never gets, and then from the clients too.
func TestARegionIsCutUnderLoadAndTheStandbyTakesOver(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	if os.Getenv(insideVariable) == "" {
		repeatInNamespace(t)
		return
	}
	settings := []string{"--allow-anonymous", `--set=initial-user={"username":"root","password":"the key of root"}`, "--set=classic-admin-from=192.0.2.0/24"}
	all := bridge(t, slices.Concat(newGroup(t), newGroup(t)))
	old, standby := all[:3].form(3, append(settings, "--region=main")...), all[3:]
	for _, n := range standby {
		n.start(append(settings, all.join(), "--region=far")...)
	}
	old[0].awaitLearners(6, false)
	l := startLoad(all)
	l.addJava(all, false)
	for _, n := range standby {
		n.isolate("drop", old)
	}
	l.awaitProgress()
	l.awaitProgress()
	for _, n := range old {
		n.isolateFromAll()
	}
	begun := time.Now()
	eventually(t, func() error { // the survivors count the voters as in reach for two more seconds
		out, err := standby[0].ask("cluster", "takeover", "--yes")
		t.Log(out)
		return err
	})
	t.Log("the takeover took", time.Since(begun).Round(time.Millisecond))
	l.awaitProgress()
	t.Log("all senders went on after", time.Since(begun).Round(time.Millisecond))

	begun = time.Now()
	all.heal()
	for _, n := range old {
		n.requireExit(1, fencedText)
	}
	t.Log("the old region had stopped after", time.Since(begun).Round(time.Millisecond))
	standby[0].awaitStatus("in its own region", func(s health.Status) bool { return s.ActiveRegion == "far" })
	l.awaitProgress()
	l.checkSalvage(old, standby)
}

// checkSalvage ends the load. What survived and what is salvaged must be all that was acknowledged, and the consumers must get each.
func (l *load) checkSalvage(old, standby group) {
	t := l.t
	l.pause()
	_, err := standby[0].ask("cluster", "salvage", old[0].path("data"), "--yes")
	require.Error(t, err, "it needs an administrator")
	root := []string{"METAQ_ACCESS_KEY=root", "METAQ_SECRET_KEY=the key of root"}
	survived, salvaged := standby[0].read(topic), 0
	for _, n := range old {
		salvaged += standby[0].salvage(n, root...)
	}
	require.Positive(t, salvaged)
	require.Zero(t, standby[1].salvage(old[0], root...))
	stored, copies := standby[0].read(topic), map[string]int{}
	require.Len(t, stored, len(survived)+salvaged)
	for _, body := range stored {
		copies[body]++
		require.True(t, copies[body] == 1 || slices.Contains(retrying, senderOf(body)), "%q was sent once, and is stored twice", body)
	}
	l.mu.Lock()
	acked := maps.Clone(l.bodies)
	l.mu.Unlock()
	for body := range acked {
		require.Positive(t, copies[body], "%q was acknowledged", body)
	}
	eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for at, body := range stored {
			for consumer, consumed := range l.consumed {
				if !consumed[body] {
					return fmt.Errorf("the %s client has skipped %q at %v", consumer, body, at)
				}
			}
		}
		return nil
	})
	t.Logf("%d acknowledged; %d survived and %d were salvaged, with %d that were not acknowledged and %d retried ones; %d offsets were used again",
		len(acked), len(survived), salvaged, len(copies)-len(acked), len(stored)-len(copies), len(l.faults))
}

// pause ends the senders, and waits for the last sends. The consumers go on.
func (l *load) pause() {
	l.end()
	for before := -1; ; <-time.After(4 * time.Second) { // longer than the Java client's send
		l.mu.Lock()
		now := len(l.bodies)
		l.mu.Unlock()
		if now == before {
			return
		}
		before = now
	}
}
