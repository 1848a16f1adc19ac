package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// startRetained is startArchived without an archive. The index stays in memory.
func (s suite) startRetained(t *testing.T, attributes string) (*rig, *client) {
	r, c := s.start(t, options{
		stopped: true,
		shard: func(o *shard.Options) {
			o.SegmentBytes, o.RingBytes, o.CheckpointBytes = archivedSegment, 1<<20, 20_000
		},
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = 2*archivedSegment, 5*time.Millisecond },
	})
	r.makeWith("T", 2, attributes)
	r.makeTopic("Other", 1)
	return r, c
}

func (s suite) TestATopicOutlivesTheLogWithoutAnArchive(t *testing.T) {
	r, c := s.startRetained(t, "+retention.time=100h")
	c.mustSend("Other", 0, "gone", "")
	c.sendArchived(0, 100)
	first := c.read("T", 0, 0)[0].Position
	r.pass(time.Minute)
	c.sendArchived(100, 200)
	r.dropLog(c)
	c.sendArchived(200, 220)
	require.Positive(t, r.low("Other", 0))
	c.requireArchived(0, [2]int{0, 220})
	require.EqualValues(t, 50, r.search("T", epoch+30_000))
	var rare []message.Record
	for at := int64(0); at < 110; {
		a := c.pull("Rare", "T", 0, at, byTags("Rare"))
		rare, at = append(rare, a.records...), a.next()
	}
	require.Len(t, rare, 22)

	r.makeGroup("Failing", nil)
	c.commit("Failing", "T", 0, 1)
	require.NoError(t, c.sendBack("Failing", first, -1))
	for popped := map[string]bool{}; len(popped) < 220; {
		for _, d := range c.popSoon("Popping", "T") {
			popped[string(d.Record.Body)] = true
			if string(d.Record.Body) != archivedBody(7) {
				c.ack(d)
			}
		}
	}
	r.dropLog(c)
	c = r.restart()
	r.pass(time.Hour)
	require.Equal(t, []string{archivedBody(7)}, bodiesOf(c.popSoon("Popping", "T")), "the end of its lease reads it again")
	require.Equal(t, archivedBody(0), string(c.await(message.DLQTopic("Failing"), 0, 0).Body), "a dead letter lasts as long")
	c.requireArchived(0, [2]int{0, 220}) // acknowledgements release nothing

	r.pass(100 * time.Hour)
	r.trustClock()
	eventually(t, func() bool {
		r.b.Shard().CheckpointNow()
		_, err := r.b.Shard().ReadKept(nil, first)
		return err != nil && r.low("T", 0) == 110
	}, "the topic's own time ends")
	require.Zero(t, r.low(message.DLQTopic("Failing"), 0), "a new dead letter stays")
}

func (s suite) TestATopicKeepsWhatAGroupHasNotFinished(t *testing.T) {
	r, c := s.start(t, options{
		stopped: true, crashable: true,
		shard: func(o *shard.Options) {
			o.SegmentBytes, o.RingBytes, o.CheckpointBytes, o.Durability = archivedSegment, 1<<20, 20_000, shard.Sync
		},
		config: func(c *broker.Config) { c.RetentionBytes, c.RetentionPeriod = 2*archivedSegment, 5*time.Millisecond },
	})
	r.makeWith("T", 1, "+retention.unconsumed=keep")
	r.makeTopic("Other", 1)
	c.mustSend("Other", 0, "gone", "")
	for i := range 20 {
		c.mustSend("T", 0, archivedBody(i), "")
	}
	r.dropLog(c)
	require.Positive(t, r.low("Other", 0))
	c = r.powerCut(vfs.CrashCloneCfg{})()
	for popped := 0; popped < 20; {
		for _, d := range c.popSoon("G", "T", invisible(time.Hour)) {
			require.Equal(t, archivedBody(popped), string(d.Record.Body), "without a group nothing was finished")
			if popped++; popped != 8 {
				c.ack(d)
			}
		}
	}
	eventually(t, func() bool { return r.low("T", 0) == 7 }, "what precedes the leased message goes")
	r.dropLog(c)
	c = r.restart()
	require.EqualValues(t, 7, r.low("T", 0))

	r.pass(2 * time.Hour)
	eventually(t, func() bool { return r.low("T", 0) == 20 }, "the message has moved to the group's retries")
	r.dropLog(c)
	again := c.popSoon("G", "T")
	require.Equal(t, []string{archivedBody(7)}, bodiesOf(again))
	c.ack(again...)
	eventually(t, func() bool { return r.low(message.PopRetryTopicV2("G", "T"), 0) == 1 }, "the finished retry goes")
}

func (s suite) TestARetainedTopicMovesToAnArchiveThatIsSetLater(t *testing.T) {
	r, c := s.startRetained(t, "+retention.time=forever")
	c.sendArchived(0, 100)
	first := c.read("T", 0, 0)[0].Position
	r.dropLog(c)
	b := &bucket{Store: objectstore.Folder(vfs.NewMem(), "archive")}
	b.down.Store(true)
	r.configure(func(c *broker.Config) { c.Archive = b })
	c.sendArchived(100, 200)
	r.dropLog(c) // the disk keeps the topic until the archive has it
	c.requireArchived(0, [2]int{0, 200})
	b.down.Store(false)
	eventually(t, func() bool {
		c.mustSend("Other", 0, "a checkpoint needs an entry", "")
		r.b.Shard().CheckpointNow()
		_, err := r.b.Shard().ReadKept(nil, first)
		return err != nil
	}, "the disk's copies are released")
	c.sendArchived(200, 220)
	r.dropLog(c)
	c.requireArchived(0, [2]int{0, 220})
}

func (s suite) TestTheCleanupPolicyOfATopicCanChange(t *testing.T) {
	r, c := s.startRetained(t, "+retention.time=forever")
	c.mustSend("T", 0, "without a key", "")
	for i := range 200 {
		c.mustSend("T", 0, fmt.Sprint("v", i), props("KEYS", fmt.Sprint("key", i%2)))
	}
	r.dropLog(c)
	c.mustSend("T", 0, "newest", props("KEYS", "key0"))
	has := func(want string) func() bool {
		return func() bool {
			r.pass(time.Minute)
			r.trustClock()
			got, _ := c.readAll("T", 0)
			return strings.Join(got, ", ") == want
		}
	}
	r.makeWith("T", 2, compacted+",+compaction.lag=1s,-retention.time")
	eventually(t, has("without a key, v199, newest"), "messages in the log and beyond it are compacted")
	requireRefused(t, c.send("T", 0, "without", "").err, refusal.MessageIllegal, "KEYS")
	r.dropLog(c)
	c = r.restart()
	_, offsets := c.readAll("T", 0)
	require.Equal(t, []int64{0, 200, 201}, offsets)

	r.pass(48 * time.Hour)
	c.mustSend("T", 0, "young", props("KEYS", "key2"))
	r.makeWith("T", 2, "+retention.time=24h")
	eventually(t, has("young"), "a compacted topic with a retention also deletes")
	r.makeWith("T", 2, "-cleanup.policy,-retention.time")
	r.dropLog(c)
	eventually(t, func() bool { return r.low("T", 0) == 203 }, "the topic follows the log again")
}
