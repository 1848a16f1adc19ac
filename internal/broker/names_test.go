package broker

import (
	"context"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// limited is a broker with room for a few topics and groups.
func limited(t *testing.T, topics, groups int) *Broker {
	t.Helper()
	conf := Defaults()
	conf.MaxTopics, conf.MaxGroups = topics, groups
	b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: conf})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	require.NoError(t, b.Ready())
	return b
}

func sendTo(b *Broker, topic string) error {
	r := benchSend()
	r.Topic, r.DefaultTopic, r.DefaultQueues = []byte(topic), []byte(message.TopicAutoCreate), 1
	_, err := b.sending.Send(context.Background(), admittedSend, &r)
	return err
}

func TestTopicsThatClientsMakeAreLimited(t *testing.T) {
	b := limited(t, 3, 100)
	ctx := t.Context()
	for i := range 3 {
		require.NoError(t, sendTo(b, fmt.Sprint("T", i)))
	}
	for name, err := range map[string]error{
		"a send":            sendTo(b, "T3"),
		"an administrator":  b.Admin(tester).PutTopic(ctx, entry.Topic{Name: "T3", ReadQueues: 1, WriteQueues: 1, Perm: 6}),
		"a group's retries": b.Registry.EnsureGroups(ctx, []string{"G"}),
	} {
		require.ErrorContains(t, err, "there are 3 topics", name)
		require.ErrorContains(t, err, "the limit is 3 (max-topics)", name)
	}
	_, ok := b.store.Topic("T3")
	require.False(t, ok)
	require.NoError(t, b.Registry.EnsureGroups(ctx, []string{message.SystemGroupPrefix + "X"}), "the broker's own do not count")

	c := *b.Config()
	c.MaxTopics = 1
	b.Configure(c)
	for i := range 3 {
		require.NoError(t, sendTo(b, fmt.Sprint("T", i)), "what is there goes on")
		require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: fmt.Sprint("T", i), ReadQueues: 4, WriteQueues: 4, Perm: 6}))
	}
	require.Error(t, sendTo(b, "T3"))
	c.MaxTopics = 4
	b.Configure(c)
	require.NoError(t, b.Admin(tester).DeleteTopic(ctx, "T0"))
	require.NoError(t, sendTo(b, "T3"))
}

func TestGroupsThatClientsMakeAreLimited(t *testing.T) {
	b := limited(t, 100, 3)
	ctx := t.Context()
	names := []string{"A", "not valid!", "B", "C", "D", "E"}
	err := b.Registry.EnsureGroups(ctx, names)
	require.ErrorContains(t, err, "consumer group D cannot be made: there are 3 groups, and the limit is 3 (max-groups)", "which says more than that a name is wrong")
	for i, there := range []bool{true, false, true, true, false, false} {
		_, ok := b.store.Group(names[i])
		require.Equal(t, there, ok, names[i])
	}
	require.ErrorContains(t, b.Admin(tester).PutGroup(ctx, entry.DefaultGroup("D")), "max-groups")
	_, _, err = b.Pull(ctx, tester, &pulling.Request{Group: []byte("D"), Topic: []byte("T"), HasExpression: true})
	require.ErrorContains(t, err, "max-groups")

	c := *b.Config()
	c.MaxTopics, c.MaxGroups = 1, 1
	b.Configure(c)
	require.NoError(t, b.Registry.EnsureGroups(ctx, []string{"A", "B", "C"}))
	require.NoError(t, b.Admin(tester).PutGroup(ctx, entry.DefaultGroup("A")))
	require.NoError(t, b.Admin(tester).DeleteTopic(ctx, message.RetryTopic("A")))
	_, err = b.Registry.EnsureRetry(ctx, "A", message.RetryTopic("A"))
	require.NoError(t, err, "retries of a group that is there need their topic")
	require.NoError(t, b.Registry.EnsureQueue(ctx, message.DLQTopic("A")), "and so do its dead letters")
}

// TestManyGroupsAreMadeInFewEntries: each entry takes a sync, and whoever wants another group waits for it.
func TestManyGroupsAreMadeInFewEntries(t *testing.T) {
	b := limited(t, 10_000, 10_000)
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprint("G", i))
	}
	before := b.store.Shard.Stats.Entries.Load()
	require.NoError(t, b.Registry.EnsureGroups(t.Context(), names))
	require.Equal(t, int64(2), b.store.Shard.Stats.Entries.Load()-before)
	for _, name := range names {
		_, made := b.Group(name)
		_, retry := b.Topic(message.RetryTopic(name))
		require.True(t, made && retry, name)
	}
}

// TestGroupsThatHeartbeatsNameAreLimited: they are in memory as long as their clients are connected, also where nobody may make them.
func TestGroupsThatHeartbeatsNameAreLimited(t *testing.T) {
	b := limited(t, 100, 3)
	c := *b.Config()
	c.MaxLights = 2
	b.Configure(c)
	require.NoError(t, b.Registry.EnsureGroups(t.Context(), []string{"there"}))
	p := b.testPass()
	beat := func(h *clients.Heartbeat) error {
		p.Begin(&shard.Batch{})
		defer p.End()
		_, _, err := p.b.Clients.Beat(&clients.Client{ID: "c", Peer: quiet{}}, h)
		return err
	}
	var h clients.Heartbeat
	for i := range 5 {
		h.Producers = append(h.Producers, fmt.Sprint("P", i))
		h.Consumers = append(h.Consumers, &clients.Consumer{Group: fmt.Sprint("G", i)})
	}
	require.NoError(t, beat(&h))
	h = clients.Heartbeat{Producers: []string{"P0", "P9"}, Consumers: []*clients.Consumer{{Group: "G0"}, {Group: message.LightPrefix + "9"}, {Group: "there"}}}
	require.ErrorContains(t, beat(&h), "the limit is 5 (max-groups")
	require.Len(t, b.Clients.Producers("P0"), 2, "what is known goes on")
	require.Len(t, b.Clients.Members("G0"), 2)
	require.Len(t, b.Clients.Members("there"), 1)
	require.Empty(t, b.Clients.Producers("P9"))
	require.Empty(t, b.Clients.Members(message.LightPrefix+"9"))
}
