package broker

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func meteredBroker(t *testing.T) *Broker {
	t.Helper()
	b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

func (b *Broker) sendN(t *testing.T, topic string, n int) {
	t.Helper()
	for range n {
		_, err := b.sending.Send(t.Context(), admittedSend, &sending.Request{Topic: []byte(topic), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(t, err)
	}
}

func TestMetersCountWhatCameSinceTheyBegan(t *testing.T) {
	b := meteredBroker(t)
	put := func(name string) {
		require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: name, ReadQueues: 2, WriteQueues: 2, Perm: 6}))
	}
	put("Old")
	b.sendN(t, "Old", 5)
	_, err := b.Meters.Rates(metrics.StatTopicPuts, "Old")
	require.Error(t, err, "nothing is read yet")
	b.Meters.Tick()
	_, err = b.Meters.Rates(metrics.StatTopicPuts, "Old")
	require.Error(t, err, "what was there at the start is no news")
	sum := func(topic string) int64 {
		r, err := b.Meters.Rates(metrics.StatTopicPuts, topic)
		require.NoError(t, err)
		return r.Minute.Sum
	}
	b.sendN(t, "Old", 3)
	require.Equal(t, int64(3), sum("Old"), "before the next reading")
	b.Meters.Tick()
	require.Equal(t, int64(3), sum("Old"))
	put("New")
	b.sendN(t, "New", 2)
	b.Meters.Tick()
	b.sendN(t, "New", 1)
	require.Equal(t, int64(3), sum("New"))
	b.Meters.Tick()

	require.NoError(t, b.Admin(tester).DeleteTopic(t.Context(), "New"))
	b.Meters.Tick()
	_, err = b.Meters.Rates(metrics.StatTopicPuts, "New")
	require.Error(t, err)
	put("New")
	b.sendN(t, "New", 1)
	b.Meters.Tick()
	require.Equal(t, int64(1), sum("New"), "it begins anew")
}

// Retention drops what is over when an administrator says so, once.
func TestExpiredSegmentsAreDroppedByOrder(t *testing.T) {
	b := meteredBroker(t)
	require.NoError(t, b.Admin(tester).PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	dropped, err := b.retention.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.False(t, dropped, "nothing is old")
	body := make([]byte, 64<<10)
	for range 40 {
		_, err := b.sending.Send(t.Context(), admittedSend, &sending.Request{Topic: []byte("T"), Body: body, MaxReconsume: -1})
		require.NoError(t, err)
	}
	c := *b.Config()
	c.RetentionTime, c.RetentionBytes = time.Hour, 1<<20
	b.Configure(c)
	dropped, err = b.retention.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.True(t, dropped)
	dropped, err = b.retention.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.False(t, dropped, "it was dropped already")
}
