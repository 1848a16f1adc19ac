package broker

import (
	"context"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

func controlAndOther(t *testing.T) (control, other *Broker) {
	open := func(name string) *Broker {
		c := Defaults()
		c.Name = name
		b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: name, SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: c})
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		return b
	}
	control = open("a")
	control.Registry.Sharing.Shards = func() []string { return []string{"a", "b"} }
	return control, open("b")
}

func TestAShardThatWasAwayRepeatsADeletionOnce(t *testing.T) {
	control, other := controlAndOther(t)
	ctx, admin := t.Context(), control.Admin(tester)
	asNewLeader := func() { require.NoError(t, NewCatalogSync(control, other, control.Fence).Sync(ctx, 0)) }
	send := func() message.QueueOffset {
		return other.mustSend(t, &sending.Request{Topic: []byte("%DLQ%G"), Body: []byte("x")}).Offset
	}
	letters, plain := entry.Topic{Name: "%DLQ%G", ReadQueues: 1, WriteQueues: 1, Perm: 6}, entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}
	require.NoError(t, errors.Join(admin.PutTopic(ctx, letters), admin.PutTopic(ctx, plain)))
	asNewLeader()
	send()

	require.NoError(t, errors.Join(admin.DeleteTopic(ctx, "T"), admin.DeleteTopic(ctx, letters.Name), admin.PutTopic(ctx, letters)))
	require.ErrorContains(t, admin.PutTopic(ctx, plain), "still being deleted")
	require.ErrorContains(t, control.Registry.Provide(ctx, registry.Missing{Topics: []entry.Topic{plain}}), "still being deleted")
	asNewLeader()
	_, there := other.Topic("T")
	require.False(t, there)
	require.Zero(t, send(), "the tables were equal, but the topic is a new one")
	asNewLeader()
	require.EqualValues(t, 1, send())
}

func TestALeaderCopiesNothingFromAControlShardThatMayBeBehind(t *testing.T) {
	control, other := controlAndOther(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	m := NewCatalogSync(control, other, func(context.Context) (message.Position, error) {
		cancel()
		return control.Shard().Applied() + 1, nil
	})
	require.NoError(t, m.Sync(ctx, 0), "without a difference it needs nobody")
	require.NoError(t, control.Admin(tester).PutGroup(ctx, entry.DefaultGroup("G")))
	before := other.Shard().Log().Tail()
	require.ErrorIs(t, m.Sync(ctx, 0), context.Canceled)
	require.Equal(t, before, other.Shard().Log().Tail())
}
