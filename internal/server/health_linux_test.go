package server_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/server/shards"
)

// says waits until a page has a text.
func (m *member) says(t *testing.T, path, text string) {
	t.Helper()
	until(t, func() error {
		page := m.page(t, path)
		return unless(strings.Contains(page, text), m.addr, page)
	})
}

// awaitStatus waits until something is true of the status that a node tells.
func (m *member) awaitStatus(t *testing.T, holds func(health.Status) bool) {
	t.Helper()
	until(t, func() error {
		s := m.cluster.Status(t.Context())
		return unless(holds(s), s)
	})
}

func TestProbesAreAnsweredWhileANodeWaitsForItsCluster(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	m, missing := &member{addr: ln.Addr().String(), data: t.TempDir()}, newMember(t)
	missing.node.Close()
	s, err := server.Settings(map[string]string{"data": m.data, "join": m.addr + "," + missing.addr})
	require.NoError(t, err)
	o := server.Options{Settings: s, Listener: ln}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- server.Run(ctx, o) }()
	defer func() { cancel(); require.NoError(t, <-ended) }()

	require.JSONEq(t, `{"status":"ok"}`, m.page(t, "/healthz"))
	m.says(t, "/readyz", `"unavailable","reason":"the node is starting: it waits for its cluster; `+missing.addr)
	require.Contains(t, m.page(t, "/metrics"), "\nmetaq_ready 0\n")
	require.Contains(t, m.page(t, "/api/v1/topics"), "the node is starting")
}

func TestAFailedReplicaIsReportedAndOpenedAgain(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	sick := all[2]
	var failing atomic.Bool
	sick.disk = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, "broker-c/log") {
			return syscall.EIO
		}
		return nil
	}))
	startMembers(t, all...)
	defer stopAll(all)
	awaitPlaces(t, all)
	all[0].at("broker-c").sends(t, "T")

	failing.Store(true)
	all[0].at("broker-c").sends(t, "T")
	sick.says(t, "/readyz", "its replica of shard broker-c has failed")
	sick.says(t, "/metrics", "\nmetaq_failed_replicas 1\n")
	require.JSONEq(t, `{"status":"ok"}`, sick.page(t, "/healthz"))
	all[0].awaitStatus(t, func(s health.Status) bool {
		return s.Survives == 0 && slices.ContainsFunc(s.Shards[2].Nodes, func(n health.NodeStatus) bool { return n.Failed && n.Address == sick.addr })
	})
	for _, shard := range threeShards {
		sick.at(shard).sends(t, "T")
	}

	failing.Store(false)
	awaitPlaces(t, all)
	sick.says(t, "/metrics", "\nmetaq_failed_replicas 0\n")
}

// A node that left a shard out would send order keys to other queues than the other nodes do.
func TestANodeRoutesToShardsWhosePortsItHasNotOpened(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	m := all[2]
	stopAll(all[2:])
	m.join, m.change = all[:2], func(o *server.Options) {
		o.Listen = func(string, string) (net.Listener, error) { return nil, syscall.EMFILE }
	}
	startMembers(t, m)
	require.Equal(t, threeShards, m.Shards())
}

func TestAnIdleLeaderWhoseDiskHangsGivesUpTheLead(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	var hanging atomic.Pointer[member]
	released := make(chan struct{})
	for _, m := range all {
		m.disk = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if hanging.Load() == m && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, "broker-c/log") {
				<-released
			}
			return nil
		}))
	}
	startMembers(t, all...)
	defer stopAll(all)
	defer close(released)
	leader := memberAt(all, awaitPlaces(t, all).Shards[2].Leader)
	b, release := leader.Borrow("broker-c")
	defer release()
	until(t, func() error { return unless(b.Shard().TickQuiescent(0)) })

	hanging.Store(leader)
	other := all[(slices.Index(all, leader)+1)%len(all)]
	other.at("broker-c").sends(t, "T")
	require.NotEqual(t, leader.cluster.Self().ID, other.Leader("broker-c").ID)
}

func TestOneShardIsRecoveredWhileTheOthersServe(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	survivor := all[0]
	survivor.at("broker-c").sends(t, "T")
	stored := survivor.at("broker-c").stored(t, "T")
	o := survivor.cluster.Operator()
	o.Shard = "broker-c"
	until(t, func() error {
		_, err := o.RecoverShard(t.Context(), "", true)
		return unless(err != nil && strings.Contains(err.Error(), "needs no recovery"), err)
	})
	survivor.awaitStatus(t, func(s health.Status) bool {
		return !slices.ContainsFunc(s.Shards[2].Nodes, func(n health.NodeStatus) bool { return !n.Up || n.BehindBytes > 0 })
	})
	stopAll(all[1:])
	awaitNoLeader(t, survivor, "broker-c") // which would repair the others
	for _, m := range all[1:] {
		require.NoError(t, os.WriteFile(filepath.Join(m.data, "broker-c", "raft.members"), []byte("damaged"), 0o600))
		m.join = all
		startMembers(t, m)
	}
	survivor.awaitStatus(t, func(s health.Status) bool {
		return s.Survives < 0 && strings.Contains(s.Shards[2].Waiting, "metaq cluster recover --shard broker-c")
	})
	for _, m := range all {
		m.says(t, "/readyz", `"ok"`) // no load balancer is left without nodes
		m.at("broker-b").sends(t, "T")
	}

	statement := operate(t, func(ctx context.Context) (string, error) { return o.RecoverShard(ctx, "", true) })
	require.Contains(t, statement, "goes on with the log of "+survivor.addr)
	require.Zero(t, shards.Layout(survivor.broker).Shards[2].Fork, "a dry run")
	until(t, func() error {
		_, err := o.RecoverShard(t.Context(), "", false)
		return unless(err == nil || strings.Contains(err.Error(), "is led by"), err)
	})
	awaitPlaces(t, all)
	for _, m := range all[1:] {
		require.FileExists(t, filepath.Join(m.data, "broker-c+abandoned-2", "raft.members"))
	}
	survivor.stop()
	require.Equal(t, stored, all[1].at("broker-c").stored(t, "T"))
	all[2].at("broker-c").sends(t, "T")
}

func TestANewShardElectsWithoutOneOfItsFounders(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	var founders []uint64
	for _, m := range all {
		founders = append(founders, m.cluster.Self().ID)
	}
	all[2].stop()
	until(t, func() error {
		leader := slices.IndexFunc(all[:2], func(m *member) bool { return m.broker.Leader().Here })
		if leader < 0 {
			return errors.New("there is no leader")
		}
		l := shards.Layout(all[leader].broker)
		l.Shards = append(l.Shards[:3], placement.Shard{Name: "broker-d", Nodes: l.Shards[0].Nodes, Preferred: all[2].addr, Founders: founders, Epoch: 1})
		return shards.SaveLayout(t.Context(), all[leader].broker, l)
	})
	until(t, func() error { return unless(len(all[0].Shards()) == 4) })
	all[0].at("broker-d").sends(t, "T")

	all[2].data, all[2].join = t.TempDir(), all
	startMembers(t, all[2])
	require.Equal(t, all[2].addr, awaitPlaces(t, all).Shards[3].Leader)
	require.NotEqual(t, "0", all[2].at("broker-d").stored(t, "T"))
}

func TestOneBrokenLinkStopsNoShard(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	startMembers(t, all...)
	defer stopAll(all)
	awaitPlaces(t, all)

	all[0].node.CutLink(all[1].node)
	third := all[2]
	third.awaitStatus(t, func(s health.Status) bool {
		return s.Survives == 0 && !slices.ContainsFunc(s.Shards, func(s health.ShardStatus) bool { return s.Leader != third.addr })
	})
	for _, m := range all {
		for _, shard := range threeShards {
			m.at(shard).sends(t, "New")
			until(t, func() error { return unless(m.route(t, "New")[shard] == third.at(shard).addr, shard) })
		}
		m.says(t, "/readyz", `"ok"`)
	}
	all[0].node.RestoreLink(all[1].node)
	awaitPlaces(t, all)
}

func TestAShardWithoutAnyReplicaBeginsEmpty(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	all[0].at("broker-c").sends(t, "T")
	stopAll(all)
	for _, m := range all {
		require.NoError(t, os.RemoveAll(filepath.Join(m.data, "broker-c")))
	}
	startMembers(t, all...)
	defer stopAll(all)
	o := all[0].cluster.Operator()
	o.Shard = "broker-c"
	until(t, func() error {
		_, err := o.Rebalance(t.Context(), 0, false)
		return unless(err != nil && strings.Contains(err.Error(), "metaq cluster recover --shard broker-c"), err)
	})
	require.Contains(t, operate(t, func(ctx context.Context) (string, error) { return o.RecoverShard(ctx, "", true) }), "ALL its messages are missing")
	until(t, func() error {
		_, err := o.RecoverShard(t.Context(), "", false)
		return unless(err == nil || strings.Contains(err.Error(), "is led by"), err)
	})
	awaitPlaces(t, all)
	require.Equal(t, "0", all[1].at("broker-c").stored(t, "T"))
	all[2].at("broker-c").sends(t, "T")
	all[0].awaitStatus(t, func(s health.Status) bool { return len(s.Losses) == 1 && s.Losses[0].Shard == "broker-c" })
}
