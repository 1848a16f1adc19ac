package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

func TestALearnerRecoversWithAnotherSurvivorsShard(t *testing.T) {
	data, err := daemon.OpenData(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, data.Close())
	voters := func(name string, id uint64) []uint64 {
		s, _, err := shard.Open(shard.Options{
			Dir: filepath.Join(data.Path, name), ID: id, Voters: []uint64{1, 2, 3}, Send: func(raftlog.Message) {},
			Queues: queue.New(1 << 20), SegmentBytes: 1 << 20, RingBytes: 1 << 20,
		})
		require.NoError(t, err)
		defer s.Close()
		return s.Status().Voters
	}
	_, err = PlanRecovery(data.Path)
	require.ErrorContains(t, err, "belongs to no cluster")
	old := noderecord.Record{Self: noderecord.Member{ID: 4, Learner: true}, Cluster: "old", Shards: map[string]noderecord.ShardRecord{"b": {}, "c": {Held: true}}}
	require.NoError(t, daemon.WriteCluster(vfs.Default, data.Path, old))
	voters("b", 2)
	_, err = PlanRecovery(data.Path)
	require.ErrorContains(t, err, "no whole copy of the control shard")
	voters("a", 4)
	require.NoError(t, os.Mkdir(filepath.Join(data.Path, "c+copy"), 0o755))

	r, err := PlanRecovery(data.Path)
	require.NoError(t, err)
	defer r.Close()
	require.Contains(t, r.Statement, "Shard c: not in this folder, so ALL its messages are missing")
	require.NoError(t, r.Apply())
	require.Equal(t, [][]uint64{{4}, {4}}, [][]uint64{voters("a", 4), voters("b", 4)})
	require.NoDirExists(t, filepath.Join(data.Path, "c+copy"))
	var now noderecord.Record
	require.NoError(t, daemon.ReadCluster(vfs.Default, data.Path, &now))
	require.Equal(t, map[string]noderecord.ShardRecord{"b": {Held: true}, "c": {}}, now.Shards)
	require.False(t, now.Self.Learner)
	require.Equal(t, []string{"old"}, now.Former)
}
