package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

const compacted = "+cleanup.policy=COMPACTION"

// readAll reads a queue from its beginning as a consumer does: what is between the messages makes no difference to it.
func (c *client) readAll(topic string, queue int) (found []string, offsets []int64) {
	for next := int64(0); ; {
		a := c.pull("READER", topic, queue, next)
		require.NoError(c.t, a.err)
		for _, r := range a.records {
			found, offsets = append(found, string(r.Body)), append(offsets, int64(r.QueueOffset))
		}
		if a.Next == a.Max {
			return found, offsets
		}
		require.Greater(c.t, a.next(), next)
		next = a.next()
	}
}

// The newest message of each key stays, at its offset, and a message without a body deletes its key.
func (s suite) TestACompactedTopicKeepsTheNewestOfEachKey(t *testing.T) {
	r, c := s.start(t, options{
		stopped: true,
		config:  func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond },
	})
	r.makeWith("T", 2, compacted)
	requireRefused(t, c.send("T", 0, "without", "").err, refusal.MessageIllegal, "KEYS")
	for i := range 60 {
		c.mustSend("T", 0, fmt.Sprint(i%6, " ", i), props("KEYS", fmt.Sprint("key", i%6)))
	}
	c.mustSend("T", 1, "0 other queue", props("KEYS", "key0"))
	c.mustSend("T", 0, "", props("KEYS", "key5"))
	r.clock.Store(epoch + time.Minute.Milliseconds())
	c.mustSend("T", 0, "1 young", props("KEYS", "key1"))

	newest := func(want ...string) func() bool {
		return func() bool {
			got, _ := c.readAll("T", 0)
			return strings.Join(got, ", ") == strings.Join(want, ", ")
		}
	}
	r.clock.Store(epoch + 15*time.Minute.Milliseconds() + 1)
	r.trustClock()
	eventually(t, newest("0 54", "1 55", "2 56", "3 57", "4 58", "", "1 young"), "the newest is left, and what is young")
	_, offsets := c.readAll("T", 0)
	require.Equal(t, []int64{54, 55, 56, 57, 58, 60, 61}, offsets)
	got, _ := c.readAll("T", 1)
	require.Equal(t, []string{"0 other queue"}, got)

	c = r.restart()
	r.clock.Store(epoch + 25*time.Hour.Milliseconds())
	r.trustClock()
	eventually(t, newest("0 54", "2 56", "3 57", "4 58", "1 young"), "then that is old, too, and the deletion is forgotten")
	require.Equal(t, int64(62), c.mustSend("T", 0, "next", props("KEYS", "key9")), "offsets go on")
	require.ErrorContains(t, c.tryPop("G", "T").err, "pulled, not popped")
}

// What a compacted topic still has outlives the log, and is gone with its topic.
func (s suite) TestACompactedTopicOutlivesTheLog(t *testing.T) {
	const segment = 128 << 10
	r, c := s.start(t, options{
		broker: coldIndex,
		shard:  func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000 },
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = 2*segment, 5*time.Millisecond },
	})
	r.makeWith("T", 1, compacted)
	r.makeTopic("Filler", 1)
	var want []string
	for i := range 40 {
		want = append(want, fmt.Sprint("v", i))
		c.mustSend("T", 0, want[i], props("KEYS", fmt.Sprint(i), "TAGS", fmt.Sprint("t", i%2)))
	}
	fill := func() {
		start := r.b.Shard().Log().Start()
		body := strings.Repeat("x", 2000)
		eventually(t, func() bool {
			c.fill("Filler", 0, 50, body)
			r.b.Shard().CheckpointNow()
			return r.b.Shard().Log().Start() > start+2*segment
		}, "the oldest segments go")
	}
	fill()
	got, _ := c.readAll("T", 0)
	require.Equal(t, want, got)
	require.Equal(t, want[20:30], bodies(c.read("T", 0, 20)[:10]))
	c.join("READER-1", "Odd", "T")
	a := c.pull("Odd", "T", 0, 0, byTags("t1"))
	require.Equal(t, []string{"v1", "v3"}, bodies(a.records[:2]), "filters read what was kept")

	c = r.restart()
	fill()
	got, _ = c.readAll("T", 0)
	require.Equal(t, want, got)

	kept := func() bool {
		_, err := r.b.Shard().ReadKept(nil, c.read("T", 0, 0)[0].Position)
		return err == nil
	}
	require.True(t, kept())
	at := c.read("T", 0, 0)[0].Position
	r.deleteTopic("T")
	eventually(t, func() bool {
		r.b.Shard().CheckpointNow()
		_, err := r.b.Shard().ReadKept(nil, at)
		return err != nil
	}, "what was kept is released")
}
