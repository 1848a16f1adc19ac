package broker

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

func batchOf(sizes ...int) *sending.Request {
	r := &sending.Request{Topic: []byte("T"), Batch: true, MaxReconsume: -1}
	for _, size := range sizes {
		r.Body = message.AppendBatchMember(r.Body, 0, make([]byte, size), nil)
	}
	return r
}

// fill sends thousands of messages to T. Their sizes differ, so that an estimate is not exact.
func (b *Broker) fill(t *testing.T, thousands int) {
	for i := range thousands {
		sizes := make([]int, 1000)
		for k := range sizes {
			sizes[k] = 1 + (k+i)%7 + i%5
		}
		b.mustSend(t, batchOf(sizes...))
	}
}

// indexedBytes adds the sizes of the messages of T one by one.
func (b *Broker) indexedBytes(t *testing.T) (bytes int64) {
	w, _ := b.store.Window("T", 0)
	for at := w.Low; at < w.High; {
		entries, err := b.store.RawEntries(w.Queue, at, make([]queue.Entry, 500))
		require.NoError(t, err)
		for _, e := range entries {
			bytes, at = bytes+int64(e.Size), e.Offset+1
		}
	}
	return bytes
}

func (b *Broker) trimTo(t *testing.T, offset message.QueueOffset) {
	require.NoError(t, b.store.Do(t.Context(), &entry.TrimQueues{Topic: "T", Items: []entry.QueueAt{{Offset: offset}}}))
}

func TestTopicSizeFollowsSendsRetentionAndARestart(t *testing.T) {
	options := Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 8 << 20, RingBytes: 8 << 20}, Config: Defaults()}
	b, _, err := Open(options)
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.store.Do(t.Context(), storetest.Topic("T")))
	exact := func(step string) {
		want := sample.Size{Bytes: b.indexedBytes(t)}
		require.Equal(t, want, b.Sampler.Count(t.Context()).Topic("T").Size, step)
		require.Equal(t, want, b.Sampler.Usage("T")[0].Size, step)
	}
	exact("empty")
	for range 3 {
		b.fill(t, 5)
		exact("after sends")
	}
	require.Equal(t, b.Stats.SendBytes.Load(), b.indexedBytes(t))
	for _, offset := range []message.QueueOffset{1, 4999, 7001} {
		b.trimTo(t, offset)
		exact("after retention")
	}
	require.NoError(t, b.Close())
	b, _, err = Open(options)
	require.NoError(t, err)
	exact("after a restart")
	b.trimTo(t, 15_000)
	exact("after all has expired")
	b.fill(t, 1)
	exact("after new sends")
	require.NoError(t, b.store.Do(t.Context(), &entry.DeleteTopic{Name: "T"}))
	require.Zero(t, b.Sampler.Usage("T")[0])
}

func TestLongQueueIsEstimatedUntilItsIndexIsRead(t *testing.T) {
	b, _, err := Open(Options{Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 16 << 20, RingBytes: 8 << 20}, Config: Defaults()})
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	require.NoError(t, b.store.Do(t.Context(), storetest.Topic("T")))
	b.fill(t, 300)
	first := b.Sampler.Usage("T")[0].Size
	require.True(t, first.Estimated, "one request reads only a part of the index")
	require.InEpsilon(t, b.indexedBytes(t), first.Bytes, 0.01)
	require.Equal(t, sample.Size{Bytes: b.indexedBytes(t)}, b.Sampler.Usage("T")[0].Size)
	b.trimTo(t, 100_001)
	require.InEpsilon(t, b.indexedBytes(t), b.Sampler.Usage("T")[0].Bytes, 0.001)
}

func TestCompactedTopicCountsOnlyWhatIsLeft(t *testing.T) {
	s := newSampled(t)
	topic := storetest.Topic("C")
	topic.Topic.Attributes = map[string]string{entry.AttributeCleanup: entry.Compaction}
	require.NoError(t, s.store.Do(t.Context(), topic))
	for range 10 {
		s.mustSend(t, &sending.Request{Topic: []byte("C"), Body: []byte("x"), Properties: []byte("KEYS\x01k\x02"), MaxReconsume: -1})
	}
	all := s.Sampler.Usage("C")[0].Size
	require.Equal(t, sample.Size{Bytes: s.Stats.SendBytes.Load()}, all)
	require.NoError(t, s.store.Do(t.Context(), &entry.Compact{Topic: "C", Before: 8, Left: 1}))
	require.Equal(t, sample.Size{Bytes: 3 * all.Bytes / 10, Estimated: true}, s.Sampler.Usage("C")[0].Size)
}

func TestLargeBodiesAreCountedForTheirTopic(t *testing.T) {
	s := newSampled(t)
	require.NoError(t, s.store.Do(t.Context(), storetest.Topic("U")))
	one := func(size int, properties string) *sending.Request {
		return &sending.Request{Topic: []byte("T"), Body: make([]byte, size), Properties: []byte(properties), MaxReconsume: -1}
	}
	const limit = sending.LargeBody
	for _, r := range []*sending.Request{one(limit, ""), batchOf(limit, limit), one(limit+1, ""), batchOf(1, limit+9, limit+2), one(limit+3, "DELAY\x013\x02")} {
		s.mustSend(t, r)
	}
	_, err := s.Send(t.Context(), ServerCaller(), one(2*limit, "DELAY\x01soon\x02"))
	require.Error(t, err)

	want, reading := sample.SendWarnings{LargeBodies: 4, LargestBody: limit + 9}, s.Sampler.Count(t.Context())
	require.Equal(t, want, reading.Topic("T").Warnings)
	require.Equal(t, want, s.Sampler.Usage("T")[0].Warnings)
	require.Zero(t, reading.Topic("U").Warnings)
	require.NoError(t, s.store.Do(t.Context(), &entry.DeleteTopic{Name: "T"}, storetest.Topic("T")))
	require.Zero(t, s.Sampler.Usage("T")[0].Warnings)
}
