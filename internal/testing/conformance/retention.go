package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// A topic may keep its messages for a shorter time than the log. Who is behind is told where to go on, and the operator who that is.
func (s suite) TestATopicKeepsItsMessagesForAsLongAsItSays(t *testing.T) {
	r, c := s.start(t, options{
		stopped: true,
		config:  func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond },
	})
	r.makeWith("T", 2, "+retention.time=1h")
	r.makeTopic("Other", 1)
	c.mustSend("Other", 0, "stays", "")
	for i := range 100 {
		r.clock.Store(epoch + int64(i)*60_000)
		c.mustSend("T", i%2, string(rune('a'+i%26)), "")
		if i == 10 {
			c.commit("Late", "T", 0, 3)
		}
	}
	r.clock.Store(epoch + 100*60_000)
	eventually(t, func() bool { return r.low("T", 0) == 20 && r.low("T", 1) == 20 }, "messages of the last hour are left")
	a := c.pull("Late", "T", 0, 3)
	requireStatus(t, a, pulling.OffsetTooSmall)
	require.Equal(t, int64(20), a.next())
	require.Len(t, c.read("T", 0, 20), 30)
	eventually(t, func() bool { return r.log.has("event=group-overtaken group=Late topic=T messages=") }, "the operator is told")
	lags, _ := r.admin().Lags(10)
	require.Equal(t, []admin.GroupLag{{Group: "Late", Topic: "T", Messages: 60, Lost: 17}}, lags)

	c = r.restart()
	require.Equal(t, int64(20), r.low("T", 1))
	require.Equal(t, []string{"stays"}, bodies(c.read("Other", 0, 0)))
	r.clock.Store(epoch + 1000*60_000)
	r.trustClock()
	eventually(t, func() bool { return r.low("T", 0) == 50 }, "also the newest go")
	require.Equal(t, int64(50), c.mustSend("T", 0, "next", ""), "offsets go on")
	require.Equal(t, []string{"next"}, bodies(c.read("T", 0, 50)))
}

// C153, C154, C142: retention takes the oldest segments; readers are told where to go on.
func (s suite) TestC142C153C154RetentionMovesTheStartOfQueues(t *testing.T) {
	const segment = 128 << 10
	r, c := s.start(t, options{
		queues: 2, broker: coldIndex,
		shard: func(o *shard.Options) { o.SegmentBytes, o.RingBytes, o.CheckpointBytes = segment, 1<<20, 20_000 },
		config: func(c *broker.Config) {
			c.RetentionBytes, c.RetentionPeriod, c.DeleteUnconsumed = 3*segment, 10*time.Millisecond, true
		},
	})
	r.makeTopic("Old", 1)
	c.mustSend("Old", 0, "only", "")
	c.commit("Late", "T", 0, 0)
	first := c.read("Old", 0, 0)[0].Position
	body := strings.Repeat("x", 2000)
	c.fill("T", 0, 600, body)
	eventually(t, func() bool { return r.low("T", 0) > 300 && r.low("Old", 0) == 1 }, "the oldest segments are given up")
	eventually(t, func() bool {
		r.b.Shard().CheckpointNow()
		log := r.b.Shard().Log()
		return log.Tail()-log.Start() <= 3*segment && c.pull("Late", "T", 0, r.low("T", 0)).records != nil
	}, "and gone, as many as there are to go")
	at := r.low("T", 0)
	requirePulled(t, c.pull("Late", "T", 0, 0), pulling.OffsetTooSmall, at, at, 600)
	requirePulled(t, c.pull("Late", "Old", 0, 0), pulling.OffsetTooSmall, 1, 1, 1)
	requirePulled(t, c.pull("Late", "Old", 0, 1), pulling.OffsetOverflowOne, 1, 1, 1)
	got := 0
	for next := at; next < 600; {
		a := c.pull("Late", "T", 0, next)
		requireStatus(t, a, pulling.Found)
		got += len(a.records)
		next = a.next()
	}
	require.Equal(t, 600-int(at), got, "all that is left is there")
	_, err := r.admin().Record(first)
	requireRefused(t, err, refusal.NoMessage)
	requireRefused(t, c.sendBack("Late", first, 0), refusal.Internal)

	require.Equal(t, r.low("T", 0), r.search("T", 1), "the first that can be read")
	r.makeGroup("G", nil)
	require.NoError(t, r.reset("G", "Old", -1, -1))
	c.requireCommitted("G", "Old", 0, 1) // never before the smallest (C142)
	require.NoError(t, r.reset("G", "T", 0, -1))
	c.requireCommitted("G", "T", 0, r.low("T", 0))
	requireRefused(t, c.begin("New", "T", 0).err, refusal.NoOffset) // the start is gone, so it is not young

	at = r.low("T", 0)
	c = r.restart()
	eventually(t, func() bool { return r.low("T", 0) >= at && r.low("Old", 0) == 1 }, "kept over a restart")
	require.Equal(t, int64(1), c.mustSend("Old", 0, "next", ""), "offsets go on")
}
