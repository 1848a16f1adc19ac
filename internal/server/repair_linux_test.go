package server_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// files returns the files of a node that match a pattern.
func (m *member) files(t *testing.T, pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(m.data, pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	return paths
}

// restart starts a node that was stopped, and waits until its replicas are in sync.
func (m *member) restart(t *testing.T, all []*member) {
	m.join = all
	startMembers(t, m)
	awaitPlaces(t, all)
}

// awaitNoLeader waits until the last node that runs has noticed that.
func awaitNoLeader(t *testing.T, m *member, shard string) {
	b, release := m.Borrow(shard)
	defer release()
	until(t, func() error { return unless(b.Shard().Status().Leader == 0) })
}

// awaitRepairs waits until a node has repaired a part in each of some shards.
func awaitRepairs(t *testing.T, asked, damaged *member, part string, shards ...string) {
	t.Helper()
	asked.awaitStatus(t, func(s health.Status) bool {
		return s.Survives == 1 && !slices.ContainsFunc(shards, func(shard string) bool {
			return !slices.ContainsFunc(s.Repairs, func(r noderecord.Repair) bool { return r.Node == damaged.addr && r.Shard == shard && r.Part == part })
		})
	})
}

func TestADamagedNodeRepairsItselfAtItsStart(t *testing.T) {
	t.Parallel()
	truncate := func(size int64) func(string) error { return func(path string) error { return os.Truncate(path, size) } }
	for name, c := range map[string]struct {
		pattern string
		damage  func(path string) error
		parts   []string
	}{
		"cut segments": {"broker-?/log/*.log", truncate(4096), []string{"replica"}},
		"votes":        {"broker-?/raft", truncate(10), []string{"vote"}},
		"members":      {"broker-?/raft.members", os.Remove, []string{"replica"}},
		"folders":      {"broker-?", os.RemoveAll, []string{"vote", "replica"}},
		"record":       {"node+cluster", truncate(100), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := startThree(t)
			defer stopAll(all)
			for _, shard := range threeShards {
				all[0].at(shard).does(t, protocol.ReqSendMessage, strings.Repeat("m", 10_000), sendFields("T")...)
			}
			damaged, id := all[2], all[2].cluster.Self().ID
			damaged.stop()
			for _, path := range damaged.files(t, c.pattern) {
				require.NoError(t, c.damage(path))
			}
			damaged.restart(t, all)
			for _, part := range c.parts {
				awaitRepairs(t, all[0], damaged, part, threeShards...)
			}
			if c.parts == nil {
				awaitRepairs(t, all[0], damaged, noderecord.PartRecord, threeShards[0])
			}
			for _, part := range c.parts {
				require.Regexp(t, `metaq_repairs_total{[^}]*part="`+part+`"[^}]*} 1\n`, damaged.page(t, "/metrics"))
			}
			require.Equal(t, id, damaged.cluster.Self().ID)
			require.Len(t, damaged.files(t, "broker-*"), len(threeShards), "nothing is left behind")
			all[0].stop()
			for _, shard := range threeShards {
				damaged.at(shard).sends(t, "T")
				require.NotEqual(t, "1", damaged.at(shard).stored(t, "T"))
			}
		})
	}
}

func TestADamagedReplicaIsKeptUntilTheOthersHaveALeader(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	all[0].at("broker-c").sends(t, "T")
	stopAll(all[1:])
	awaitNoLeader(t, all[0], "broker-c")
	damaged := all[2]
	require.NoError(t, os.WriteFile(filepath.Join(damaged.data, "broker-c", "raft.members"), nil, 0o600))
	damaged.join = all
	startMembers(t, damaged)
	all[0].awaitStatus(t, func(s health.Status) bool {
		return s.Survives < 0 && strings.Contains(fmt.Sprint(s.Shards[2].Nodes), "Its repair waits until another node leads")
	})
	damaged.files(t, "broker-c/log/*.log")
	all[1].restart(t, all)
	awaitRepairs(t, all[0], damaged, "replica", "broker-c")
	require.Equal(t, "1", damaged.at("broker-c").stored(t, "T"))
}

func TestADamagedReplicaAndOneInDoubtDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	all := startThree(t)
	defer stopAll(all)
	all[0].at("broker-c").sends(t, "T")
	doubtful, damaged := all[1], all[2]
	stopAll([]*member{doubtful, damaged})
	awaitNoLeader(t, all[0], "broker-c")
	require.NoError(t, os.WriteFile(filepath.Join(damaged.data, "broker-c", "raft.members"), nil, 0o600))
	reached := binary.BigEndian.AppendUint64(nil, 1<<20) // more than its log has
	reached = binary.BigEndian.AppendUint32(reached, crc32.Checksum(reached, crc32.MakeTable(crc32.Castagnoli)))
	require.NoError(t, os.WriteFile(filepath.Join(doubtful.data, "broker-c", "extent"), append(make([]byte, 512), reached...), 0o600))
	doubtful.join, damaged.join = all, all
	startMembers(t, doubtful, damaged)
	awaitRepairs(t, all[0], damaged, "replica", "broker-c")
	require.Equal(t, "1", damaged.at("broker-c").stored(t, "T"))
}

func TestViewsThatAreDamagedWhileANodeRunsAreRebuilt(t *testing.T) {
	t.Parallel()
	all := []*member{newMember(t), newMember(t), newMember(t)}
	damaged := all[2]
	damaged.reopens = true
	var cut atomic.Pointer[string] // the folder in which the next table that is read has lost its end
	damaged.disk = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		dir := cut.Load()
		if dir != nil && op.Kind == errorfs.OpFileReadAt && strings.Contains(op.Path, *dir) && strings.HasSuffix(op.Path, ".sst") && cut.CompareAndSwap(dir, nil) {
			return io.EOF
		}
		return nil
	}))
	startMembers(t, all...)
	defer stopAll(all)
	awaitPlaces(t, all)
	for _, name := range slices.Backward(threeShards[:2]) { // the control shard last, because its failure closes the others
		b, release := damaged.Borrow(name)
		s := b.Shard()
		release()
		cut.Store(new(name + "/views/"))
		until(t, func() error {
			all[0].at(name).sends(t, "T")
			s.CheckpointNow()
			return unless(s.Failure() != nil)
		})
		awaitRepairs(t, all[0], damaged, "views", name)
	}
}
