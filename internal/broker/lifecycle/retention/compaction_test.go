package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// A topic is deleted and made again while it is compacted. What was found out of the old one takes nothing away from the new one.
func TestCompactionSparesATopicThatWasMadeAgain(t *testing.T) {
	st, ctx, put := storetest.Open(t), t.Context(), storetest.Topic("C")
	b := New(st, registry.New(st), nil, metrics.New(st))
	producer := sending.New(st, b.registry, nil, nil, b.meters, nil, nil, dedup.New())
	put.Topic.Attributes = map[string]string{entry.AttributeCleanup: entry.Compaction}
	admitted, err := admission.CheckSend(new(admission.State), nil, new(admission.ServerIdentity()), new(admission.Load))
	require.NoError(t, err)
	fill := func() {
		require.NoError(t, st.Do(ctx, put))
		for range 3 {
			_, err := producer.Send(ctx, admitted, &sending.Request{Topic: []byte("C"), Properties: []byte("KEYS\x01k\x02")})
			require.NoError(t, err)
		}
	}
	fill()
	old, ok := b.store.Window("C", 0)
	require.True(t, ok)
	c := compaction{Window: old, service: b, command: entry.Compact{Topic: "C", Before: 3, Gone: []entry.Superseded{{Offset: 0}, {Offset: 2}}}}
	require.NoError(t, st.Do(ctx, &entry.DeleteTopic{Name: "C"}))
	require.ErrorContains(t, c.commit(ctx), "deleted meanwhile")
	fill()
	require.ErrorContains(t, c.commit(ctx), "deleted meanwhile")
	now, _ := b.store.Window("C", 0)
	b.store.Shard.RLock()
	before, _ := now.Queue.CompactedTo()
	b.store.Shard.RUnlock()
	require.Zero(t, before)
	var found [4]queue.Entry
	left, err := b.store.RawEntries(now.Queue, 0, found[:])
	require.NoError(t, err)
	require.Len(t, left, 3)
	require.Equal(t, message.QueueOffset(2), left[2].Offset)
}
