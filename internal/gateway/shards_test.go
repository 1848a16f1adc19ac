package gateway

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/shard"
)

type narrowPlacer struct{ registry.Placer }

func (narrowPlacer) Narrow() bool { return true }

func TestASessionWhoseShardsAreGoneUsesTheControlShard(t *testing.T) {
	control, _, err := broker.Open(broker.Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", RingBytes: 1 << 20, SegmentBytes: 1 << 20}, Config: broker.Defaults(),
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, control.Close()) }()
	control.Registry.Sharing.Placer = narrowPlacer{}

	s := New(Options{Router: leader.New(leader.Options{Control: control})}).Open(admission.ServerIdentity(), nil)
	s.shards = []string{"dropped"}
	require.Equal(t, []string{"broker-a"}, s.presentShards(nil))
}
