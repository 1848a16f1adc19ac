package remotingdoor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/internal/shard"
)

// makeWith makes a topic with attributes.
func (c *client) makeWith(name string, queues int, attributes string) {
	c.t.Helper()
	c.ok(protocol.ReqUpdateAndCreateTopic, topicFields(name, queues, queues, 6, ext{"attributes": attributes}), nil)
}

// low is the smallest offset of a queue.
func (c *client) low(topic string, queue int) int64 {
	c.t.Helper()
	return number(c.t, c.ok(protocol.ReqGetMinOffset, ext{"topic": topic, "queueId": queue}, nil), "offset")
}

// A topic may keep its messages for a shorter time than the log. Who is behind is told where to go on, and the operator who that is.
func TestATopicKeepsItsMessagesForAsLongAsItSays(t *testing.T) {
	const begin = 1_700_000_000_000
	var clock settableClock
	clock.set(begin)
	log := &logged{}
	r := start(t, rigOptions{
		broker: func(o *broker.Options) { o.Log = log.logger() },
		shard:  func(o *shard.Options) { o.Now = clock.now },
		config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond },
	})
	c := r.client(t)
	c.makeWith("T", 2, "+retention.time=1h")
	c.makeTopic("Other", 1)
	c.mustSend("Other", 0, "stays", "")
	for i := range 100 {
		clock.set(begin + int64(i)*60_000)
		c.mustSend("T", i%2, string(rune('a'+i%26)), "")
		if i == 10 {
			require.Equal(t, int32(0), c.commit("Late", "T", 0, 3).Code)
		}
	}
	clock.set(begin + 100*60_000)
	eventually(t, func() bool { return c.low("T", 0) == 20 && c.low("T", 1) == 20 }, "messages of the last hour are left")
	a := c.pull("Late", "T", 0, 3, nil)
	require.Equal(t, int32(protocol.RespPullOffsetMoved), a.Code)
	require.Equal(t, int64(20), number(t, a, "nextBeginOffset"))
	require.Len(t, c.read("T", 0, 20), 30)
	eventually(t, func() bool { return log.has("event=group-overtaken group=Late topic=T messages=") }, "the operator is told")
	lags, _ := r.b.Admin(tester).Lags(10)
	require.Equal(t, []admin.GroupLag{{Group: "Late", Topic: "T", Messages: 60, Lost: 17}}, lags)

	r.restart()
	c = r.client(t)
	require.Equal(t, int64(20), c.low("T", 1))
	require.Equal(t, []string{"stays"}, bodies(c.read("Other", 0, 0)))
	clock.set(begin + 1000*60_000)
	require.NoError(t, r.b.ClockSet(t.Context()))
	eventually(t, func() bool { return c.low("T", 0) == 50 }, "also the newest go")
	require.Equal(t, int64(50), c.mustSend("T", 0, "next", ""), "offsets go on")
	require.Equal(t, []string{"next"}, bodies(c.read("T", 0, 50)))
}

func TestATopicKeepsAsManyBytesAsItSays(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond }})
	c := r.client(t)
	c.makeTopic("T", 2)
	body := strings.Repeat("x", 900) // about 1,100 bytes as it is stored
	for i := range 200 {
		c.mustSend("T", i%2, body, "")
	}
	require.Zero(t, c.low("T", 0))
	c.makeWith("T", 2, "+retention.bytes=50000") // counts for what is there, too
	left := func() int64 {
		sum := int64(0)
		for q := range 2 {
			sum += number(t, c.ok(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": q}, nil), "offset") - c.low("T", q)
		}
		return sum
	}
	eventually(t, func() bool { return left() < 60 }, "what is more goes")
	require.GreaterOrEqual(t, left(), int64(45))
	for i := range 200 {
		c.mustSend("T", i%2, body, "")
	}
	eventually(t, func() bool { return left() < 60 }, "and goes on going")
	require.GreaterOrEqual(t, left(), int64(45), "but no more than that")
}

func TestAttributesOfATopicAreRefusedWithWhatIsPossible(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.RetentionBytes = 1 << 20 }})
	c := r.client(t)
	for attributes, want := range map[string]string{
		"+message.type=ANY":               "it is one of NORMAL, FIFO, DELAY,",
		"+reserve.time=x":                 "it is a number from -1 to",
		"+nonsense=1":                     "there are cleanup.policy, dedup,",
		"+retention.time=soon":            "it is a duration of at least 1s, like 24h",
		"+retention.time=10ms":            "it is a duration of at least 1s, like 24h",
		"+retention.time=73h":             "no topic keeps its messages longer than the log, which has them for 72h0m0s (retention-time, fileReservedTime)",
		"+retention.bytes=-1":             "it is a number of bytes",
		"+retention.bytes=10000000":       "no topic keeps more than the log, which has 1048576 bytes (retention-bytes)",
		"+message.type=MIXED":             "mixed-message-types",
		"+retention.time=1h," + compacted: "however old it is",
	} {
		a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": attributes}), nil)
		require.NotEqual(t, int32(0), a.Code, attributes)
		require.Contains(t, a.Remark, want)
	}
	_, made := r.b.Topic("T")
	require.False(t, made)
	r.configure(func(c *broker.Config) { c.MixedTypes = true })
	c.makeWith("T", 1, "+message.type=MIXED,+retention.time=72h,+retention.bytes=1048576")
	r.configure(func(c *broker.Config) { c.MixedTypes = false })
	c.makeWith("T", 2, "+retention.time=1h")
	c.makeWith("T", 2, "-retention.time")
	topic, _ := r.b.Topic("T")
	require.Equal(t, map[string]string{"message.type": "MIXED", "retention.bytes": "1048576"}, topic.Attributes)
}

// semantics §27: the queue is the priority's, whatever the client chose; in a message of another type the priority is dropped.
func TestThePriorityOfAMessageIsItsQueue(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 4)
		for priority, queue := range map[string]int64{"0": 0, "2": 2, "3": 3, "9": 3, "2147483647": 3, "-1": 1, "high": 1, "99999999999": 1} {
			a := c.send("T", 1, priority, props("_SYS_MSG_PRIORITY_", priority))
			require.Equal(t, queue, number(t, a, "queueId"), priority)
			got := c.read("T", int(queue), number(t, a, "queueOffset"))[0]
			require.Equal(t, priority, string(got.Body))
			require.Contains(t, string(got.Properties), "_SYS_MSG_PRIORITY_")
		}
		a := c.send("T", 1, "x", props("_SYS_MSG_PRIORITY_", "3", "__SHARDINGKEY", "k", "A", "b"))
		require.Equal(t, int64(1), number(t, a, "queueId"))
		got := c.read("T", 1, number(t, a, "queueOffset"))[0]
		require.NotContains(t, string(got.Properties), "_SYS_MSG_PRIORITY_")
		require.Contains(t, string(got.Properties), "A\x01b")
	})
}

// semantics §2.1: RocketMQ's broker takes any type; it is the proxy that compares, and here the broker if it is told to.
func TestMessageTypesAreCompared(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	types := map[string]string{
		"NORMAL": "", "FIFO": props("__SHARDINGKEY", "k"), "DELAY": props("DELAY", "1"), "TRANSACTION": props("TRAN_MSG", "true", "PGROUP", "P"), "PRIORITY": props("_SYS_MSG_PRIORITY_", "1"),
	}
	for topic := range types {
		c.makeWith(topic, 1, "+message.type="+topic)
	}
	c.makeWith("Any", 1, "+message.type=UNSPECIFIED")
	c.makeTopic("Plain", 1)
	for _, on := range []bool{false, true} {
		r.configure(func(c *broker.Config) { c.CheckTypes = on })
		for kind, properties := range types {
			for topic := range types {
				a := c.send(topic, 0, "x", properties)
				if on && kind != topic {
					require.Equal(t, int32(13), a.Code)
					require.Contains(t, a.Remark, "is for messages of type "+topic)
				} else {
					require.Equal(t, int32(0), a.Code, "%s to %s: %s", kind, topic, a.Remark)
				}
			}
			c.mustSend("Any", 0, "x", properties)
			c.mustSend("Plain", 0, "x", properties)
		}
	}
	a := c.call(protocol.ReqSendBatchMessage, batchFields("FIFO", 0, ""), batch(batchMember{0, "x", ""}))
	require.Equal(t, int32(13), a.Code)
}
