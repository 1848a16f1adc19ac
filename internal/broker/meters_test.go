package broker

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/entry"
	"github.com/metaqio/metaq/internal/shard"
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
		_, _, err := b.ColdSend(t.Context(), &SendRequest{Topic: []byte(topic), Body: []byte("x"), MaxReconsume: -1})
		require.NoError(t, err)
	}
}

func TestMetersCountWhatCameSinceTheyBegan(t *testing.T) {
	b := meteredBroker(t)
	put := func(name string) {
		require.NoError(t, b.PutTopic(t.Context(), entry.Topic{Name: name, ReadQueues: 2, WriteQueues: 2, Perm: 6}, "test"))
	}
	put("Old")
	b.sendN(t, "Old", 5)
	_, err := b.Rates(StatTopicPuts, "Old")
	require.Error(t, err, "nothing is read yet")
	b.tickMeters()
	_, err = b.Rates(StatTopicPuts, "Old")
	require.Error(t, err, "what was there at the start is no news")
	sum := func(topic string) int64 {
		r, err := b.Rates(StatTopicPuts, topic)
		require.NoError(t, err)
		return r.Minute.Sum
	}
	b.sendN(t, "Old", 3)
	require.Equal(t, int64(3), sum("Old"), "before the next reading")
	b.tickMeters()
	require.Equal(t, int64(3), sum("Old"))
	put("New")
	b.sendN(t, "New", 2)
	b.tickMeters()
	b.sendN(t, "New", 1)
	require.Equal(t, int64(3), sum("New"))
	b.tickMeters()

	require.NoError(t, b.DeleteTopic(t.Context(), "New", "test"))
	b.tickMeters()
	_, err = b.Rates(StatTopicPuts, "New")
	require.Error(t, err)
	require.NotContains(t, b.meters.meters, meterKey{StatTopicPuts, "New"})
	put("New")
	b.sendN(t, "New", 1)
	b.tickMeters()
	require.Equal(t, int64(1), sum("New"), "it begins anew")
}

func TestTalliesGoWithTheirTopicOrGroup(t *testing.T) {
	b := meteredBroker(t)
	b.tickMeters()
	for _, name := range []string{"T", "U"} {
		require.NoError(t, b.PutTopic(t.Context(), entry.Topic{Name: name, ReadQueues: 1, WriteQueues: 1, Perm: 6}, "test"))
	}
	require.NoError(t, b.EnsureGroups(t.Context(), []string{"G", "H"}))
	for _, k := range [][2]string{{"T", "G"}, {"U", "G"}, {"U", "H"}} {
		b.CountGot(k[0], k[1], 4, 400)
	}
	b.tickMeters()
	require.Len(t, b.meters.tallies, 3)
	gets, err := b.Rates(StatGroupGets, "T@G")
	require.NoError(t, err)
	require.Equal(t, int64(4), gets.Minute.Sum)
	r, err := b.Rates(StatGroupBytes, "U@H")
	require.NoError(t, err)
	require.Equal(t, int64(400), r.Day.Sum)
	require.InDelta(t, 100, r.Day.Average, 1e-9)
	require.NoError(t, b.DeleteTopic(t.Context(), "T", "test"))
	require.NoError(t, b.DeleteGroup(t.Context(), "H", true, "test"))
	b.tickMeters()
	require.Len(t, b.meters.tallies, 1)
	_, err = b.Rates(StatGroupGets, "U@H")
	require.Error(t, err)
}

// Retention drops what is over when an administrator says so, once.
func TestExpiredSegmentsAreDroppedByOrder(t *testing.T) {
	b := meteredBroker(t)
	require.NoError(t, b.PutTopic(t.Context(), entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6}, "test"))
	dropped, err := b.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.False(t, dropped, "nothing is old")
	body := make([]byte, 64<<10)
	for range 40 {
		_, _, err := b.ColdSend(t.Context(), &SendRequest{Topic: []byte("T"), Body: body, MaxReconsume: -1})
		require.NoError(t, err)
	}
	c := *b.Config()
	c.RetentionTime, c.RetentionBytes = time.Hour, 1<<20
	b.Configure(c)
	dropped, err = b.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.True(t, dropped)
	dropped, err = b.DropExpired(t.Context(), "me")
	require.NoError(t, err)
	require.False(t, dropped, "it was dropped already")
}

func TestPairsBeyondTheLimitAreNotMetered(t *testing.T) {
	b := benchBroker(t)
	conf := *b.Config()
	conf.MaxSubscriptions = 1
	b.Configure(conf)
	for _, group := range []string{"A", "B", "C", "D", "A"} {
		b.CountGot("T", group, 1, 10)
	}
	require.Len(t, b.meters.tallies, 2)
	got, _ := b.reading(StatGroupGets, "T@A")
	require.Equal(t, int64(2), got.Count)
}
