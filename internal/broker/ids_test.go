package broker

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// idsOf returns the IDs of the topic T and the group G.
func idsOf(t *testing.T, b *Broker) [2]uint64 {
	t.Helper()
	topic, hasTopic := b.CatalogTopic("T")
	group, hasGroup := b.Group("G")
	require.True(t, hasTopic && hasGroup)
	return [2]uint64{topic.ID, group.ID}
}

func requireRemade(t *testing.T, before, after [2]uint64) {
	t.Helper()
	require.True(t, entry.Recreated(before[0], after[0]), "the topic")
	require.True(t, entry.Recreated(before[1], after[1]), "the group")
}

func TestAnIDIsTheSameOnAllShardsUntilTheNameIsDeleted(t *testing.T) {
	s, ctx := newShardSet(t), t.Context()
	everywhere := func() [2]uint64 {
		t.Helper()
		s.settle()
		ids := idsOf(t, s.brokers["a"])
		for on, b := range s.brokers {
			require.Equal(t, ids, idsOf(t, b), on)
		}
		return ids
	}
	group := entry.DefaultGroup("G")
	require.NoError(t, s.admin.PutGroup(ctx, group))
	s.put("", "T", 2)
	first := everywhere()
	require.NotContains(t, first, uint64(0))

	group.RetryMaxTimes++
	require.NoError(t, s.admin.PutGroup(ctx, group))
	s.put("b", "T", 3)
	require.Equal(t, first, everywhere(), "after an update")
	row, _ := s.brokers["a"].CatalogTopic("T")
	require.Equal(t, first[0], row.Any().ID)
	require.NoError(t, s.admin.DeleteTopicOn(ctx, "T", "a"))
	require.Equal(t, first, everywhere(), "while other shards have the topic")

	old, _ := s.brokers["a"].Group("G")
	require.NoError(t, s.admin.DeleteTopic(ctx, "T"))
	require.NoError(t, s.admin.DeleteGroup(ctx, "G", false))
	s.settle()
	require.NoError(t, s.admin.PutGroup(ctx, old)) // with the former ID
	s.send("T", "c")
	requireRemade(t, first, everywhere())
}

func TestIDsBeginWhenAllNodesKeepThemAndOutliveARestart(t *testing.T) {
	older, ctx := shard.ErrOlderMember, t.Context()
	o := Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults(),
		CheckFormat: func(int) error { return older },
		Raise: func(format int) error {
			require.Less(t, format, entry.FormatIDs, "an ID prevents no downgrade")
			return nil
		},
	}
	b, _, err := Open(o)
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	put := func(queues int32) [2]uint64 {
		group := entry.DefaultGroup("G")
		group.RetryQueues = queues
		require.NoError(t, b.Admin(tester).PutGroup(ctx, group))
		require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "T", ReadQueues: queues, WriteQueues: queues, Perm: 6}))
		return idsOf(t, b)
	}
	require.Zero(t, put(1))
	older = nil
	require.Zero(t, put(2), "an update must not look like a new topic or group")

	require.NoError(t, b.Admin(tester).DeleteTopic(ctx, "T"))
	require.NoError(t, b.Admin(tester).DeleteGroup(ctx, "G", true))
	ids := put(1)
	requireRemade(t, [2]uint64{}, ids)
	require.NoError(t, b.Close())
	b, _, err = Open(o)
	require.NoError(t, err)
	require.Equal(t, ids, idsOf(t, b))
}
