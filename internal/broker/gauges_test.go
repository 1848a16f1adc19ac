package broker

import (
	"context"
	"fmt"
	"net/netip"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// quiet is a client that is never told anything.
type quiet struct{ clients.AdminPeer }

func (quiet) ConsumersChanged(string)                               {}
func (quiet) CheckTransaction(*clients.TransactionCheck)            {}
func (quiet) Addr() netip.AddrPort                                  { return netip.AddrPort{} }
func (quiet) PushReply(context.Context, *clients.PushedReply) error { return nil }

func TestLagsAndGauges(t *testing.T) {
	b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults()})
	require.NoError(t, err)
	ctx := t.Context()
	require.NoError(t, b.Ready())
	base := b.Gauges()
	for i := range 3 {
		topic := fmt.Sprint("T", i)
		require.NoError(t, b.Admin(tester).PutTopic(ctx, entry.Topic{Name: topic, ReadQueues: 2, WriteQueues: 2, Perm: 6}))
		for k := range 10 * (i + 1) {
			_, err := b.sending.Send(ctx, admittedSend, &sending.Request{Topic: []byte(topic), QueueID: int32(k % 2), Body: []byte("x"), MaxReconsume: -1})
			require.NoError(t, err)
		}
	}
	require.NoError(t, b.Registry.EnsureGroups(ctx, []string{"G", "H"}))
	commit(t, b, "G", "T0", 0, 5)
	commit(t, b, "G", "T1", 0, 4)
	commit(t, b, "H", "T2", 1, 15)
	p := b.testPass()
	p.Begin(&shard.Batch{})
	p.b.Clients.Beat(&clients.Client{ID: "c", Peer: quiet{}}, &clients.Heartbeat{Producers: []string{"P"}, Consumers: []*clients.Consumer{{Group: "G"}}})
	p.End()

	list, left := b.Admin(tester).Lags(10)
	require.Zero(t, left)
	require.Equal(t, []admin.GroupLag{{Group: "G", Topic: "T0", Messages: 5, Members: 1, Lost: 0}, {Group: "G", Topic: "T1", Messages: 16, Members: 1, Lost: 0}, {Group: "H", Topic: "T2", Messages: 15, Members: 0, Lost: 0}}, list, "the second queue of each counts from its beginning")
	list, left = b.Admin(tester).Lags(2)
	require.Equal(t, 1, left)
	require.Equal(t, []admin.GroupLag{{Group: "G", Topic: "T1", Messages: 16, Members: 1, Lost: 0}, {Group: "H", Topic: "T2", Messages: 15, Members: 0, Lost: 0}}, list, "the largest, by name")
	list, left = b.Admin(tester).Lags(-1)
	require.Empty(t, list)
	require.Equal(t, 3, left)

	g := b.Gauges()
	require.Equal(t, base.Topics+5, g.Topics, "with the retry topics")
	require.Equal(t, base.Queues+8, g.Queues)
	require.Equal(t, base.Groups+2, g.Groups)
	require.Equal(t, [4]int{1, 1, 1, 1}, [4]int{g.Clients, g.Consumers, g.ConsumerGroups, g.ProducerGroups})
	require.NoError(t, b.Admin(tester).DeleteTopic(ctx, "T0"))
	require.Equal(t, g.Queues-2, b.Gauges().Queues)

	b.store.Refusing.Store(&refusal.Error{Reason: refusal.Unavailable, Text: "no room"})
	require.EqualError(t, b.Ready(), "no room")
	require.NoError(t, b.Close())
	require.ErrorIs(t, b.Ready(), errFailed)
}

func commit(t *testing.T, b *Broker, group, topic string, queue int32, at int64) {
	t.Helper()
	err := b.store.Do(context.Background(), &entry.CommitOffsets{Group: group, Topic: topic, Items: []entry.QueueAt{{Queue: queue, Offset: message.QueueOffset(at)}}})
	require.NoError(t, err)
}
