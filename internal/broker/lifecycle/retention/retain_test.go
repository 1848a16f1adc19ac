package retention

import (
	"crypto/rand"
	"maps"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// passLog sends to another topic until a segment is full, and has all full segments deleted.
func (r *rig) passLog() {
	r.put("Other", 1)
	for range testSegment/(16<<10) + 1 {
		r.send("Other", 0, "k", string(make([]byte, 16<<10)))
	}
	start := r.giveUpLog()
	r.Trim()
	for r.store.Shard.Log().Start() < start {
		r.checkpoint()
	}
}

func (r *rig) pass(d time.Duration) {
	<-time.After(d)
	r.store.Clock.Set()
}

func (r *rig) offsets(topic string) []message.QueueOffset {
	return slices.Sorted(maps.Keys(r.read(topic, 0)))
}

func TestARetainedTopicTakesTwiceItsBytesUntilItIsDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 4, "retention.time=forever")
		r.put("Small", 1, "retention.time=forever")
		body := make([]byte, 500)
		for i := range int32(4000) {
			_, _ = rand.Read(body)
			r.send("T", i%4, "k", string(body))
			if i%1000 == 999 {
				r.send("Small", 0, "k", "stays")
				r.passLog()
			}
		}
		size := r.measure("T").end.bytes
		stores := func() int64 { return r.folderBytes("views") + r.folderBytes("memory") }
		require.Len(t, r.read("T", 3), 1000)
		require.Greater(t, stores(), size)
		require.LessOrEqual(t, stores(), 2*size)

		r.do(&entry.DeleteTopic{Name: "T"})
		r.checkpoint()
		require.Less(t, stores(), size/20, "no further segment has to go for that")
		require.Len(t, r.read("Small", 0), 4)
	})
}

// The last checkpoint does not know that the topic is retained, and its segments are due at once.
func TestATopicIsRetainedFromItsEntryOn(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1)
		for range 20 {
			r.send("T", 0, "k", string(make([]byte, 16<<10)))
		}
		r.checkpoint()
		r.put("T", 1, "retention.time=forever")
		r.giveUpLog()
		r.checkpoint()
		require.Positive(t, r.store.Shard.Log().Start())
		require.Len(t, r.read("T", 0), 20)
		require.Positive(t, r.store.Shard.RetainsSince())
	})
}

func TestALongGapOfAThinnedQueueSurvivesTheLossOfTheViews(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1)
		r.send("T", 0, "first", "x")
		for range 1000 {
			r.send("T", 0, "often", "x")
		}
		r.put("T", 1, "cleanup.policy=COMPACTION")
		r.pass(time.Hour)
		require.NoError(t, r.CompactTopic(t.Context(), "T"))
		r.passLog()
		r.close()
		require.NoError(t, r.fs.RemoveAll("shard/views"))
		r.open()
		require.Equal(t, []message.QueueOffset{0, 1000}, r.offsets("T"))
	})
}

// A reader may have just passed the value, so its tombstone has to stay for long after the run that removes it.
func TestATombstoneOutlastsItsValue(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, "cleanup.policy=COMPACTION", "compaction.lag=30h", "tombstone.time=2h")
		runAfter := func(d time.Duration) []message.QueueOffset {
			r.pass(d)
			require.NoError(t, r.CompactTopic(t.Context(), "T"))
			synctest.Wait()
			return r.offsets("T")
		}
		r.send("T", 0, "k", "value")
		r.send("T", 0, "k", "")
		require.Equal(t, []message.QueueOffset{0, 1}, runAfter(29*time.Hour), "the topic's own lag")
		require.Equal(t, []message.QueueOffset{1}, runAfter(2*time.Hour))
		r.close()
		r.open()
		require.Equal(t, []message.QueueOffset{1}, runAfter(time.Hour))
		require.Empty(t, runAfter(2*time.Hour), "also without a new message")
	})
}

func TestTheLongestLagCompactsAQueueThatHasHardlyGrown(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1, "cleanup.policy=COMPACTION", "compaction.max.lag=5h")
		leftAfter := func(d time.Duration) int {
			r.pass(d)
			require.NoError(t, r.CompactTopic(t.Context(), "T"))
			synctest.Wait()
			return len(r.offsets("T"))
		}
		const keys = smallQueueMessages + 1
		for k := range keys {
			r.send("T", 0, strconv.Itoa(k), "value")
		}
		require.Equal(t, keys, leftAfter(time.Hour))
		r.send("T", 0, "0", "newer")
		require.Equal(t, keys+1, leftAfter(4*time.Hour))
		require.Equal(t, keys, leftAfter(2*time.Hour))
	})
}

func TestAQuietShardExpiresMessagesOnlyIfItIsToldTo(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.put("T", 1)
		r.put("Long", 1, "retention.time=168h")
		r.put("Compacted", 1, "cleanup.policy=COMPACTION")
		for _, topic := range []string{"T", "Long", "Compacted"} {
			r.send(topic, 0, "k", "old")
		}
		r.pass(10 * time.Hour)
		r.send("T", 0, "k", "young")
		r.pass(65 * time.Hour)
		e := expiry{s: r.Service}
		require.NoError(t, e.runOnce(t.Context()))
		require.Len(t, r.offsets("T"), 2)

		c := *r.store.Config()
		c.ExpireOnTime = true
		r.store.Configure(c)
		require.NoError(t, e.runOnce(t.Context()))
		require.Equal(t, []message.QueueOffset{1}, r.offsets("T"))
		require.Len(t, r.offsets("Long"), 1)
		require.Len(t, r.offsets("Compacted"), 1)
	})
}

func TestDueRetriesAndDeadLettersLastAsLongAsTheirTopic(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		retries, dead, others := message.RetryTopic("G"), message.DLQTopic("G"), message.DLQTopic("H")
		r.put("T", 1, "retention.time=168h")
		r.put("Short", 1)
		r.do(storetest.Group("G"), storetest.Group("H"))
		for _, topic := range []string{retries, dead, others} {
			r.put(topic, 1)
			r.send(topic, 0, "k", "finished")
			r.send(topic, 0, "k", "due")
		}
		at := []entry.QueueAt{{Offset: 1}}
		r.do(&entry.CommitOffsets{Group: "G", Topic: "T", Items: at}, &entry.CommitOffsets{Group: "G", Topic: retries, Items: at}, &entry.CommitOffsets{Group: "H", Topic: "Short", Items: at})
		trimAfter := func(d time.Duration) {
			r.pass(d)
			for _, topic := range r.limitedTopics(nil) {
				require.NoError(t, r.trimTopic(t.Context(), topic))
			}
		}
		r.configure(func(c *config.Config) { c.DeleteUnconsumed = true }) // or they would stay for as long as they are awaited
		r.passLog()
		trimAfter(167 * time.Hour)
		require.Equal(t, []message.QueueOffset{1}, r.offsets(retries))
		require.Len(t, r.offsets(dead), 2)
		require.Empty(t, r.offsets(others))
		trimAfter(2 * time.Hour)
		require.Empty(t, r.offsets(retries))
		require.Empty(t, r.offsets(dead))
	})
}
