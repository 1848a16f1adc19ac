package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

func TestBesideAnOlderNodeCommitsArePlainAndGroupsDoNotExpire(t *testing.T) {
	older, format := shard.ErrOlderMember, 0
	b, _, err := Open(Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults(),
		CheckFormat: func(int) error { return older },
		Raise:       func(to int) error { format = to; return nil },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	c := &Caller{Identity: Identity{Protocol: admission.Kafka, Addr: tester.Addr}}
	commit := func(group string, offset message.QueueOffset) (refused *refusal.Error, metadata string, expires bool) {
		r := &pulling.SetRequest{Group: group, Offsets: []pulling.QueueOffset{{Topic: "T", Offset: offset, Metadata: "note"}}}
		refusals, err := b.SetOffsets(t.Context(), c, r, func() bool { return true })
		require.NoError(t, err)
		list, err := b.OffsetsOf(t.Context(), c, group)
		require.NoError(t, err)
		g, _ := b.Group(group)
		return refusals[0], list[0].Metadata, g.Expires()
	}

	for _, offset := range []message.QueueOffset{0, 1, -1} {
		refused, metadata, expires := commit("before", offset)
		require.Equal(t, []any{offset != 0, "", false}, []any{refused != nil, metadata, expires})
	}
	require.Less(t, format, entry.FormatStatedCommits)
	older = nil
	refused, metadata, expires := commit("after", 1)
	require.Equal(t, []any{false, "note", true, entry.FormatStatedCommits}, []any{refused != nil, metadata, expires, format})
}

func TestAGroupThatExpiresServesOtherProtocolsDuringADowngrade(t *testing.T) {
	var older error
	var elapsed atomic.Int64
	start := time.Now()
	b, _, err := Open(Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults(),
		CheckFormat: func(int) error { return older },
		Now:         func() time.Time { return start.Add(time.Duration(elapsed.Load())) },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	require.NoError(t, b.Registry.EnsureGroupsWith(t.Context(), []string{"g"}, map[string]string{entry.AttributeExpires: "true"}))
	expiresAfterCommit := func() bool {
		c := &Caller{Identity: Identity{Protocol: admission.Classic, Addr: tester.Addr}}
		_, err := b.Commit(t.Context(), c, &pulling.CommitRequest{Group: []byte("g"), Topic: []byte("T")})
		require.NoError(t, err)
		g, _ := b.Group("g")
		return g.Expires()
	}

	older = shard.ErrOlderMember
	b.Registry.Sharing.Request = func(context.Context, registry.Missing) error { return nil } // an older leader changes nothing
	require.True(t, expiresAfterCommit())

	older, b.Registry.Sharing.Request = nil, nil
	elapsed.Store(int64(time.Minute))
	require.False(t, expiresAfterCommit())
}
