package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/readgate"
	"github.com/metaqio/metaq/internal/broker/lifecycle/barrier"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
)

// After a takeover, the first step of a resize may end a second time although the second one has begun.
func TestABarrierAwaitsNothingBehindALaterOne(t *testing.T) {
	b := benchBroker(t)
	require.NoError(t, b.store.Do(t.Context(), &entry.PutTopic{Topic: entry.Topic{Name: "R", ReadQueues: 1, WriteQueues: 1, Perm: 6}}))
	topic, _ := b.store.Topic("R")
	step := func(n int) barrier.Question {
		return barrier.Question{Group: "g", Topic: "R", TopicID: topic.ID, Key: barrier.Key{Begun: 1, Step: n}}
	}
	require.NoError(t, sendBytes(t, b, "R", 1))
	require.NoError(t, b.Barriers.Raise(t.Context(), step(2), []int32{0}))
	require.NoError(t, sendBytes(t, b, "R", 1))
	ends := b.Barriers.Ends("R", []int32{0})
	require.False(t, b.Barriers.Finished(step(1), ends))
	require.NoError(t, b.store.Do(t.Context(), &entry.CommitOffsets{Group: "g", Topic: "R", Items: []entry.QueueAt{{Offset: 1}}}))
	require.True(t, b.Barriers.Finished(step(1), ends))
	require.False(t, b.Barriers.Finished(step(3), ends))
}

func TestRetentionDoesNotTakeAGroupPastABarrier(t *testing.T) {
	b := benchBroker(t)
	require.NoError(t, b.store.Do(t.Context(), &entry.PutTopic{Topic: entry.Topic{Name: "R", ReadQueues: 1, WriteQueues: 1, Perm: 6}}))
	topic, _ := b.store.Topic("R")
	require.NoError(t, b.Barriers.Raise(t.Context(), barrier.Question{Topic: "R", TopicID: topic.ID}, []int32{0}))
	for range 3 {
		require.NoError(t, sendBytes(t, b, "R", 1))
	}
	require.NoError(t, b.store.Do(t.Context(), &entry.TrimQueues{Topic: "R", Items: []entry.QueueAt{{Offset: 2}}}))
	require.NoError(t, b.Barriers.Raise(t.Context(), barrier.Question{Topic: "R", TopicID: topic.ID, Key: barrier.Key{Step: 1}}, []int32{0}))
	w, _ := b.store.Window("R", 0)
	b.store.Shard.RLock()
	defer b.store.Shard.RUnlock()
	reader := readgate.Reader{Group: &group.Group{Group: entry.DefaultGroup("g")}, Topic: b.store.TopicOf([]byte("R")), Queue: w.Queue, Offset: 2}
	end, bounded := b.Barriers.End(reader, true)
	require.True(t, bounded)
	require.EqualValues(t, 2, end, "the barrier of the first step is at the queue's start")
}
