package gateway

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/storage/shard"
)

type silentPeer struct{}

func (silentPeer) OffsetsReset(*clients.ClientReset) {}

func TestASessionLeavesARemovedShard(t *testing.T) {
	o := broker.Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", RingBytes: 4 << 20, SegmentBytes: 4 << 20}, Config: broker.Defaults()}
	b, _, err := broker.Open(o)
	require.NoError(t, err)
	defer b.Close()
	var shards atomic.Pointer[[]string]
	control, other := o.Config.Name, "other"
	shards.Store(&[]string{control, other})
	router := leader.New(leader.Options{Control: b, Cluster: &leader.Cluster{
		Shards: func() []string { return *shards.Load() },
		Leader: func(string) broker.Leader { return b.Leader() },
		Borrow: func(name string) (*broker.Broker, func()) {
			if name != control {
				return nil, func() {}
			}
			return b, func() {}
		},
	}})
	defer router.Close()
	s := New(Options{Router: router}).Open(broker.Identity{Protocol: admission.GRPC}, silentPeer{})
	defer s.Close()
	attached := func() []string {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Clone(s.shards)
	}
	require.Equal(t, []string{control, other}, attached())

	shards.Store(&[]string{control})
	require.Eventually(t, func() bool { return len(attached()) == 1 }, time.Minute, time.Millisecond)
	shards.Store(&[]string{control, other})
	s.attach()
	require.Equal(t, []string{control, other}, attached(), "a later shard of that name gets the session again")
}
