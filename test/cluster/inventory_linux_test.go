package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/testing/inventory"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// A scenario plays one operation of the inventory with all kinds of state.
type scenario struct {
	t      *testing.T
	op     inventory.Operation
	kinds  map[string]stateKind
	played map[string]bool
	nodes  group
	flags  []string
}

func TestEachKindOfStateHasItsFateInEachOperation(t *testing.T) {
	t.Parallel()
	plays := map[inventory.Operation]func(*scenario){
		inventory.RemoveNode: (*scenario).removeNode, inventory.RemoveShard: (*scenario).removeShard, inventory.Takeover: (*scenario).takeOver,
		inventory.Salvage: (*scenario).salvage, inventory.Backup: (*scenario).backUp, inventory.Restore: (*scenario).restore,
		inventory.DeleteTopic: (*scenario).deleteTopics,
	}
	for op, name := range inventory.Operations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &scenario{t: t, op: inventory.Operation(op), kinds: stateKinds(), played: map[string]bool{}}
			require.Contains(t, plays, s.op)
			plays[s.op](s)
			for _, k := range inventory.Kinds {
				require.True(t, s.played[k.Name], "%s are not played", k.Name)
			}
		})
	}
	t.Logf("%d pairs", len(inventory.Operations)*len(inventory.Kinds))
}

// each calls f with the kinds that have one of some fates; with all if none is given.
func (s *scenario) each(f func(name string, k stateKind), fates ...inventory.Fate) {
	for _, k := range inventory.Kinds {
		require.Contains(s.t, s.kinds, k.Name, "a kind of state needs a player")
		if len(fates) == 0 || slices.Contains(fates, k.Fates[s.op]) {
			f(k.Name, s.kinds[k.Name])
		}
	}
}

// form starts a cluster of two shards, of whose nodes the last is a learner, and makes the topics.
func (s *scenario) form(voters int) (first, learner *node) {
	for range voters + 1 {
		s.nodes = append(s.nodes, newNode(s.t).withKafka().withAMQP())
	}
	first, learner = s.nodes[0], s.nodes[voters]
	s.flags = []string{"--set=shards=2", "--set=shard-drain-time=1s", "--set=transaction-timeout=1h", "--set=join-nodes=1", quickSamples, s.nodes[:voters].join()}
	for _, n := range s.nodes[:voters] {
		s.start(n)
	}
	s.nodes[:voters].awaitBalance()
	learner.start(s.nodes.join(), "--learner", quickSamples)
	first.admin(func(ctx context.Context, a *admin.Client) error {
		return a.PutGroup(ctx, "billing", admin.DefaultGroup())
	})
	s.each(func(_ string, k stateKind) {
		first.putStateTopic(k.topic)
		if k.prepare != nil {
			k.prepare(first)
		}
	})
	first.awaitLearners(len(s.nodes), true)
	return first, learner
}

func (s *scenario) start(nodes ...*node) {
	for _, n := range nodes {
		if n == s.nodes[len(s.nodes)-1] {
			n.start(s.nodes.join(), quickSamples)
		} else {
			n.start(s.flags...)
		}
	}
}

// plant makes all state but the spool.
func (s *scenario) plant(n *node) {
	s.each(func(_ string, k stateKind) {
		if k.plant != nil {
			k.plant(n)
		}
	})
}

// plantAll starts a voter and a learner. It returns with the voter running, and with a spool in the folder of the stopped learner.
func (s *scenario) plantAll() (voter, learner *node) {
	voter, learner = s.form(1)
	voter.stop()
	learner.fillSpool()
	learner.stop()
	s.start(voter)
	voter.awaitReady()
	s.plant(voter)
	return voter, learner
}

// requireThere requires the state of the kinds with some fates.
func (s *scenario) requireThere(n *node, fates ...inventory.Fate) {
	s.each(func(name string, k stateKind) {
		eventually(s.t, func() error { return errorUnless(k.has(n), name+" are missing") })
		s.played[name] = true
	}, fates...)
}

func (s *scenario) requireDropped(n *node) {
	s.each(func(name string, k stateKind) {
		require.False(s.t, k.has(n), "%s are there", name)
		s.played[name] = true
	}, inventory.Dropped)
}

func (s *scenario) removeNode() {
	first, learner := s.form(3)
	s.plant(first)
	learner.stop()
	leaving := s.nodes.at(first.awaitLeaders()[1].Leader)
	others := s.nodes[:3].without(leaving)
	others[0].kill()
	others[1].kill()
	leaving.fillSpool()
	leaving.kill()
	s.start(others...)
	n := others[0]
	s.each(func(_ string, k stateKind) { n.awaitAnswer(k.blocks, "cluster", "remove", leaving.address, "--yes") }, inventory.Blocks)
	s.start(leaving)
	n.runOwn("", "cluster", "remove", leaving.address, "--yes")
	leaving.requireExit(1, "Its spool may have messages")
	s.requireThere(n, inventory.Kept, inventory.Blocks)

	n.awaitAnswer("add --discard-spool", "cluster", "remove", learner.address, "--yes")
	n.awaitAnswer("its spool is given up", "cluster", "remove", learner.address, "--yes", "--discard-spool")
	var report spooling.Report
	n.do(http.MethodGet, "/cluster/spools", nil, &report)
	require.Equal(s.t, learner.address, report.Discarded[0].Node)
}

func (s *scenario) removeShard() {
	n, learner := s.plantAll()
	blocks := func(name string, k stateKind) {
		n.awaitAnswer(k.blocks, "cluster", "rebalance", "--shards=1", "--dry-run")
		k.finish(n)
		s.played[name] = true
	}
	for _, name := range []string{"Archived messages", "Retained messages", "Declared queues", "Imports"} { // their refusals hide the others
		blocks(name, s.kinds[name])
	}
	s.each(func(name string, k stateKind) {
		if !s.played[name] {
			blocks(name, k)
		}
	}, inventory.Blocks)
	n.must("backup", "create", "--to", n.path("backups"))
	before := time.Now()
	n.runOwn("", "cluster", "rebalance", "--shards=1", "--yes")
	s.requireDropped(n)
	s.start(learner)
	s.requireThere(n, inventory.Kept)

	n.runOwn("", "cluster", "rebalance", "--shards=2", "--yes")
	n.putStateTopic("later")
	n.sendTo(stateShard, "later", "in the later shard", 0)
	require.Empty(s.t, n.awaitStatus("any", func(health.Status) bool { return true }).Losses)
	n.must("backup", "create", "--to", n.path("backups"))
	restored, said := n.restoreBackup("--at", before.Format(time.RFC3339Nano))
	require.Contains(s.t, said, stateShard+" was removed or lost before this backup")
	require.Equal(s.t, []string{"plain"}, slices.Collect(maps.Values(restored.read("plain"))))
}

// restoreBackup starts a node on the backups in n's folder.
func (n *node) restoreBackup(more ...string) (restored *node, said string) {
	restored = newNode(n.t).withKafka().withAMQP()
	said = restored.runLocal(append([]string{"backup", "restore", "--from", n.path("backups"), "--data", restored.path("data")}, more...)...)
	restored.start(group{restored}.join(), "--set=join-nodes=1", "--set=transaction-timeout=1h")
	restored.awaitReady()
	return restored, said
}

// runLocal runs a command that takes no server.
func (n *node) runLocal(args ...string) string {
	n.t.Helper()
	out, err := command(n.t.Context(), binary, args...).CombinedOutput()
	require.NoError(n.t, err, "%s", out)
	return string(out)
}

func (s *scenario) takeOver() {
	voter, survivor := s.form(1)
	s.plant(voter)
	voter.awaitLearners(2, true)
	voter.kill()
	survivor.fillSpool()
	survivor.awaitAnswer("run `metaq cluster takeover`", "cluster", "status")
	survivor.runOwn("", "cluster", "takeover", "--yes")
	s.requireThere(survivor, inventory.Kept)
	s.requireDropped(survivor)

	require.NoError(s.t, os.RemoveAll(voter.path("data"))) // a mistake: it founds a cluster
	s.start(voter)
	survivor.awaitAnswer("a second cluster answers at "+voter.address, "cluster", "status")
	survivor.awaitAnswer("second-cluster", "alarm", "list")
}

func (s *scenario) salvage() {
	old, survivor := s.form(2)
	survivor.stop()
	s.plant(old)
	s.nodes[1].kill()
	old.fillSpool()
	old.kill()
	s.start(survivor)
	survivor.runOwn("", "cluster", "takeover", "--yes")
	survivor.awaitAnswer("nothing is salvaged yet", "alarm", "list", "--output=json")
	require.Positive(s.t, survivor.salvage(old))
	require.Zero(s.t, survivor.salvage(s.nodes[1])+survivor.salvage(old))
	s.requireThere(survivor, inventory.Kept)
	s.requireDropped(survivor)

	for _, n := range s.nodes[:2] { // their --join names only each other
		n.runLocal("cluster", "rejoin", n.path("data"), "--yes")
		s.start(n)
	}
	s.nodes.awaitWhole()
	require.NotContains(s.t, survivor.must("cluster", "status"), "may still serve")
	eventually(s.t, func() error {
		files, _ := filepath.Glob(old.path("data/node+spool/*"))
		return errorUnless(len(files) == 0, "the spool is not delivered")
	})
	aside, _ := filepath.Glob(old.path("data/node+former-*"))
	require.Contains(s.t, survivor.must("cluster", "salvage", aside[0], "--yes"), "salvaged 0 messages")
	s.requireThere(old, inventory.Kept)
}

func (s *scenario) backUp() {
	n, _ := s.plantAll()
	n.must("backup", "create", "--to", n.path("backups"))
	restored, _ := n.restoreBackup("--release")
	s.requireThere(restored, inventory.Kept)
	s.requireDropped(restored)
	restored.do(http.MethodPatch, "/imports/"+importedShard, imports.ImportChange{}, nil)
}

func (s *scenario) restore() {
	n, learner := s.plantAll()
	n.must("backup", "create", "--to", n.path("backups"))
	restored, said := n.restoreBackup()
	require.Contains(s.t, said, "the import of "+importedShard+" is held")
	s.requireThere(restored, inventory.Kept)
	s.requireDropped(restored)
	s.each(func(_ string, k stateKind) { k.finish(restored) }, inventory.Kept)
	status := restored.awaitStatus("aware of the loss", func(s health.Status) bool { return len(s.Losses) == len(s.Shards) })
	for _, loss := range status.Losses {
		require.Equal(s.t, status.Restored.At, loss.Written)
	}

	require.False(s.t, s.kinds["Spools"].has(restored))
	require.Equal(s.t, 1, restored.salvage(learner))
	eventually(s.t, func() error {
		said := fmt.Sprint(restored.api().Do(s.t.Context(), http.MethodPatch, "/imports/"+importedShard, imports.ImportChange{}, nil))
		return errorUnless(strings.Contains(said, "belongs to the original"), said)
	})
	restored.runOwn("", "backup", "release", "--yes")
	restored.do(http.MethodPatch, "/imports/"+importedShard, imports.ImportChange{}, nil)
	s.requireThere(restored, inventory.Held)
}

func (s *scenario) deleteTopics() {
	n, learner := s.plantAll()
	s.each(func(name string, k stateKind) {
		n.awaitAnswer(k.blocks, "topic", "delete", k.topic, "--yes")
		require.True(s.t, k.has(n))
		s.played[name] = true
	}, inventory.Blocks)
	s.each(func(_ string, k stateKind) {
		n.runOwn("", "topic", "delete", k.topic, "--yes")
		n.putStateTopic(k.topic)
	}, inventory.Kept, inventory.Dropped, inventory.Held)
	s.requireThere(n, inventory.Kept)
	s.requireDropped(n)
	s.start(learner)
	n.resendRefused()
	s.requireThere(n, inventory.Held)
}

func TestARestoredCopyRegistersWithTheNameServersOfAnImportOnlyAfterItsRelease(t *testing.T) {
	t.Parallel()
	names, original := newNode(t), newNode(t)
	names.start("--set=shard=names")
	original.start(group{original}.join(), "--set=join-nodes=1")
	names.awaitReady()
	original.beginImport(names.address)
	original.do(http.MethodPost, "/imports/"+importedShard+"/abandon", nil, nil)
	original.beginImport(names.address)
	for _, phase := range []importing.Phase{importing.Switching, importing.Sweeping} {
		original.do(http.MethodPatch, "/imports/"+importedShard, imports.ImportChange{Phase: phase}, nil)
	}
	require.Empty(t, original.awaitStatus("any", func(health.Status) bool { return true }).Losses, "a second import has lost nothing")
	awaitRegistered := func(want bool) {
		names.admin(func(ctx context.Context, a *admin.Client) error {
			brokers, err := a.Brokers(ctx)
			is := slices.ContainsFunc(brokers, func(b admin.Broker) bool { return b.Name == importedShard })
			return errors.Join(err, errorUnless(is == want, fmt.Sprint("the name server has ", brokers)))
		})
	}
	awaitRegistered(true)
	original.must("backup", "create", "--to", original.path("backups"))
	original.stop()
	restored, _ := original.restoreBackup()
	restored.awaitLeaders()
	restored.awaitAnswer("does not register with "+names.address, "cluster", "status")
	require.Contains(t, restored.said(), "this is a restored copy")
	awaitRegistered(false)
	restored.runOwn("", "backup", "release", "--yes")
	awaitRegistered(true)
}
