package storetest

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/offset"
)

// Open opens a store in memory that has no views of features, and writes commands to it. It is closed when the test ends.
func Open(t testing.TB, commands ...entry.Command) *store.Store {
	t.Helper()
	st, _, err := store.Open(store.Options{
		Shard:   shard.Options{FS: vfs.NewMem(), Dir: "shard", SegmentBytes: 1 << 20, RingBytes: 1 << 20, Log: slog.New(slog.DiscardHandler)},
		Offsets: offset.New(), Config: config.Defaults(), IndexMemory: 1 << 20,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, st.Shard.Close()) })
	require.NoError(t, st.Do(t.Context(), commands...))
	return st
}

// Topic returns the command that creates a topic with one queue.
func Topic(name string) *entry.PutTopic {
	return &entry.PutTopic{Topic: entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: config.PermReadWrite}}
}

// Group returns the command that creates a group.
func Group(name string) *entry.PutGroup { return &entry.PutGroup{Group: entry.DefaultGroup(name)} }
