package integration_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/broker/spooled"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestADeliveryMayBeRepeated(t *testing.T) {
	b, _, err := broker.Open(broker.Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", SegmentBytes: 16 << 20}, Config: broker.Defaults()})
	require.NoError(t, err)
	defer b.Close()
	var batch shard.Batch
	batch.Command(&entry.PutTopic{Topic: entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: map[string]string{"consistency": "available"}}})
	require.NoError(t, b.Shard().Do(t.Context(), &batch))
	accepted, err := b.Spooled.Accept(new(broker.Caller), &sending.Request{Topic: []byte("T"), Body: []byte("x")}, b.Config().Name)
	require.NoError(t, err)
	m := accepted.Messages[0]
	deliver := func(id string, from, first int64, messages ...[]byte) []int64 {
		s, err := b.Spooled.Deliver(t.Context(), b.Spooled, &spooled.Delivery{Spool: spooled.Spool{ID: id, Kept: 1}, From: from, First: first, Messages: messages})
		require.NoError(t, err)
		end, err := b.Bound(t.Context(), new(broker.Caller), "T", 0, true)
		require.NoError(t, err)
		return []int64{s.Delivered, s.Lost, int64(end)}
	}
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 0, 0, m, m))
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 0, 0, m, m, m), "a repeat")
	require.Equal(t, []int64{2, 0, 2}, deliver("A", 5, 5, m), "the leader has lost entries")
	require.Equal(t, []int64{3, 3, 3}, deliver("A", 2, 4, m[:len(m)-1], m), "a gap, and a message that is cut short")
	for i := range 30 {
		deliver(fmt.Sprint("B", i), 0, 0, m)
	}
	require.Len(t, b.Spooled.Spools(), 20)
}
