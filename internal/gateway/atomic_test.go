package gateway

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// A request with a caller cannot be encoded for the next leader.
func TestACommitThatFailsLeavesItsMessagesAsTheyWere(t *testing.T) {
	o := broker.Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", RingBytes: 4 << 20, SegmentBytes: 4 << 20}, Config: broker.Defaults()}
	b, _, err := broker.Open(o)
	require.NoError(t, err)
	defer b.Close()
	m := sending.Request{Topic: []byte("missing"), Body: []byte("1")}
	before := m
	_, err = serveOnePhase(t.Context(), b, broker.ServerCaller(), &branches.Work{XID: "0:01:", Messages: []*sending.Request{&m}})
	require.Error(t, err)
	require.Equal(t, before, m)
}
