package store

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// otherShard is a shard in which the group G has offsets in each topic.
type otherShard struct{ down bool }

func (*otherShard) TopicsOf(string, string) []string { return nil }

func (o *otherShard) ConsumersOf(_ context.Context, _ string, topics []string, all bool) (map[string][]string, []string) {
	switch {
	case !all:
		return nil, nil
	case o.down:
		return nil, []string{"broker-b"}
	}
	found := map[string][]string{}
	for _, topic := range topics {
		found[topic] = []string{"G"}
	}
	return found, nil
}

func TestAShardThatWasDownNamesItsGroupsForAddedQueuesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := &otherShard{down: true}
		o := Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", Log: slog.New(slog.DiscardHandler)}, Config: config.Defaults()}
		o.Shard.SegmentBytes, o.Shard.RingBytes, o.Config.Others = 1<<20, 1<<20, other
		open := func() *Store {
			o.Offsets = offset.New()
			s, _, err := Open(o)
			require.NoError(t, err)
			return s
		}
		s := open()
		defer func() { require.NoError(t, s.Shard.Close()) }()
		put := func(name string, id uint64, queues int32) {
			require.NoError(t, s.CopyAll(t.Context(), &entry.PutTopic{Topic: entry.Topic{Name: name, ID: id, ReadQueues: queues, WriteQueues: queues, Perm: 6}}))
		}
		for _, name := range []string{"grown", "remade"} {
			put(name, 1, 1)
			put(name, 1, 3)
		}
		require.NoError(t, s.Do(t.Context(), &entry.DeleteTopic{Name: "remade"}))
		put("remade", 2, 3)
		require.NoError(t, s.askAgain(t.Context()))
		require.Empty(t, s.TopicsOf("G"))

		require.NoError(t, s.Shard.Close())
		<-time.After(2 * additionTime)
		s, other.down = open(), false
		require.NoError(t, s.askAgain(t.Context()))
		require.Equal(t, []entry.QueueAt{{Queue: 1}, {Queue: 2}}, s.Committed("G", "grown"))
		require.Empty(t, s.Committed("G", "remade"))
		require.Empty(t, s.lateStarts())
	})
}
