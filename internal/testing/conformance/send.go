package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// What the broker keeps and adds.
func (s suite) TestC210ARecordHasWhatTheProducerAndTheBrokerSay(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "h\u00e9llo \x00\xff", props("KEYS", "kéy \u4f60", "TAGS", "TagA", "POP_CK", "forged"), userFlag(7), sysFlag(0x301), retried(2))
	rs := c.read("T", 0, 0)
	require.Len(t, rs, 1)
	r := rs[0]
	require.Equal(t, "h\u00e9llo \x00\xff", string(r.Body))
	require.Equal(t, "T", string(r.Topic))
	require.Equal(t, int32(7), r.Flag)
	require.Equal(t, int32(0x301), r.SysFlag, "compression is the producer's")
	require.Equal(t, int32(2), r.ReconsumeTimes)
	require.Equal(t, int64(1700000000000), r.BornTime)
	require.Equal(t, c.Addr(), r.BornHost)
	require.Equal(t, StoreHost, r.StoreHost)
	require.Zero(t, r.PreparedOffset)
	require.Positive(t, r.StoreTime)

	p := properties(r)
	require.Len(t, p["UNIQ_KEY"], 32, "made by the broker, for there was none")
	delete(p, "UNIQ_KEY")
	require.Equal(t, map[string]string{
		"KEYS": "kéy \u4f60", "TAGS": "TagA", "MSG_REGION": "DefaultRegion", "TRACE_ON": "true", "CLUSTER": "DefaultCluster",
	}, p, "a pop receipt is not the producer's to give")
}

// Who may send where.
func (s suite) TestASendIsCheckedInOrder(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	r.putTopic("Narrow", 1, 4, 6)
	r.putTopic("Closed", 1, 1, 4)
	long := "%RETRY%" + strings.Repeat("g", 249)
	for _, test := range []struct {
		name, topic string
		queue       int
		reason      refusal.Reason
		remark      string // "": it is stored
	}{
		{"name with a character that it may not have", "a.b", 0, refusal.InvalidName, "a.b"},
		{"blank name", " ", 0, refusal.InvalidName, "blank"},
		{"name of 128 bytes", strings.Repeat("t", 128), 0, refusal.InvalidName, "too long"},
		{"retry topic of 256 bytes", long, 0, refusal.InvalidName, "too long"},
		{"the schedule topic", "SCHEDULE_TOPIC_XXXX", 0, refusal.TopicForbidden, "forbidden"},
		{"the half topic", "RMQ_SYS_TRANS_HALF_TOPIC", 0, refusal.TopicForbidden, "forbidden"},
		{"the op topic", "RMQ_SYS_TRANS_OP_HALF_TOPIC", 0, refusal.TopicForbidden, "forbidden"},
		{"stale transactions", "TRANS_CHECK_MAX_TIME_TOPIC", 0, refusal.TopicForbidden, "forbidden"},
		{"the self test", "SELF_TEST_TOPIC", 0, refusal.TopicForbidden, "forbidden"},
		{"moved offsets", "OFFSET_MOVED_EVENT", 0, refusal.TopicForbidden, "forbidden"},
		{"the timer topic", "rmq_sys_wheel_timer", 0, refusal.TopicForbidden, "forbidden"},
		{"queue that is not there", "T", 2, refusal.InvalidQueue, "queueId[2]"},
		{"queue that only the write number allows", "Narrow", 3, 0, ""},
		{"queue beyond both numbers", "Narrow", 4, refusal.InvalidQueue, "queueId[4]"},
		{"topic without write permission", "Closed", 0, 0, ""},
		{"the template", "TBW102", 0, 0, ""},
		{"the benchmark's topic", "BenchmarkTest", 1023, 0, ""},
		{"the trace topic", "RMQ_SYS_TRACE_TOPIC", 0, 0, ""},
		{"the cluster's topic", "DefaultCluster", 15, 0, ""},
		{"the broker's topic", "broker-a", 0, 0, ""},
		{"name of 127 bytes", strings.Repeat("t", 127), 0, 0, ""},
		{"namespace", "MQ_INST_1_2%orders", 0, 0, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := c.send(test.topic, test.queue, "x", "")
			if test.remark == "" {
				require.NoError(t, a.err)
			} else {
				requireRefused(t, a.err, test.reason, test.remark)
			}
		})
	}
}

// Any queue that may be written to.
func (s suite) TestANegativeQueueMeansAnyOfThoseToWriteTo(t *testing.T) {
	r, c := s.start(t, options{})
	r.putTopic("T", 4, 2, 6)
	seen := map[int32]bool{}
	for range 64 {
		a := c.stored("T", -1, "x", "")
		seen[a.Queue] = true
	}
	require.Equal(t, map[int32]bool{0: true, 1: true}, seen)
	r.putTopic("T", 4, 1, 6)
	require.Zero(t, c.stored("T", -1, "x", "").Queue)
}

// A broker without write permission refuses order topics only.
func (s suite) TestABrokerThatMayNotBeWrittenToRefusesOrderTopicsOnly(t *testing.T) {
	r, c := s.start(t, options{})
	r.makeTopic("Plain", 1)
	r.putTopic("Ordered", 1, 1, 6, func(t *entry.Topic) { t.Order = true })
	c.mustSend("Ordered", 0, "x", "")
	r.configure(func(c *broker.Config) { c.Permission = 4 })
	c.mustSend("Plain", 0, "x", "")
	requireRefused(t, c.send("Ordered", 0, "x", "").err, refusal.NoPermission)
	r.configure(func(c *broker.Config) { c.Permission = 6 })
	c.mustSend("Ordered", 0, "x", "")
}

// The limits of body and properties, to the byte.
func (s suite) TestBodyAndPropertiesHaveLimits(t *testing.T) {
	_, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.MaxMessageBytes = 1000 }})
	c.mustSend("T", 0, strings.Repeat("x", 1000), "")
	requireRefused(t, c.send("T", 0, strings.Repeat("x", 1001), "").err, refusal.MessageIllegal, "1001", "1000")
	base := props("UNIQ_KEY", "K")
	fits := message.MaxProperties - len(base) - len(props("a", "b")) + 1
	c.mustSend("T", 0, "x", base+props("a", strings.Repeat("v", fits)))
	for _, n := range []int{fits + 1, 32768, 65536, 100_000} {
		requireRefused(t, c.send("T", 0, "x", base+props("a", strings.Repeat("v", n))).err, refusal.MessageIllegal, "32767")
	}
	require.Len(t, c.read("T", 0, 0), 2)
}

// quirk 14: a body of exactly 4 MiB is taken, one byte more is not.
func (s suite) TestTheUsualLimitOfABodyIsFourMebibytes(t *testing.T) {
	_, c := s.start(t, options{queues: 1, shard: func(o *shard.Options) { o.RingBytes, o.SegmentBytes = 64<<20, 64<<20 }})
	body := strings.Repeat("0123456789abcdef", 4<<20/16)
	require.Equal(t, int64(0), c.mustSend("T", 0, body, ""))
	requireRefused(t, c.send("T", 0, body+"x", "").err, refusal.MessageIllegal)
	rs := c.read("T", 0, 0)
	require.Len(t, rs, 1, "one message is returned whatever its size")
	require.Equal(t, body, string(rs[0].Body))
}

// The broker itself has nothing against an empty body.
func (s suite) TestAnEmptyBodyIsStored(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "", props("KEYS", "k"))
	rs := c.read("T", 0, 0)
	require.Len(t, rs, 1)
	require.Empty(t, rs[0].Body)
}

// C301, C304: flags that are not the producer's.
func (s suite) TestC301C304FlagsThatAClientMayNotSetAreMaskedOrRefused(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	send := func(flag int32) sent {
		return c.send("T", 0, fmt.Sprint(flag), "", sysFlag(flag))
	}
	var want []string
	for _, flag := range []int32{0x10, 0x20, 0x30, 0x40, 0x80, 0xC0, 0x02, 0x08} {
		require.NoError(t, send(flag).err)
		want = append(want, fmt.Sprint(flag))
	}
	for _, flag := range []int32{0x4, 0xC, 0x2C, 0x400, 0x700, -1} {
		requireRefused(t, send(flag).err, refusal.MessageIllegal)
	}
	rs := c.read("T", 0, 0)
	require.Equal(t, want, bodies(rs))
	for _, rec := range rs {
		require.Zero(t, rec.SysFlag)
		require.Equal(t, StoreHost, rec.StoreHost)
	}
	require.Equal(t, want, bodies(r.restart().read("T", 0, 0)), "also after a restart")
}

// C012: what producers put into the broker's own properties does not lead anywhere.
func (s suite) TestC012C086ForgedPropertiesLeadNowhere(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	r.makeTopic("Victim", 1)
	forged := props("REAL_TOPIC", "Victim", "REAL_QID", "0", "TIMER_OUT_MS", "1", "MSG_REGION", "mine", "CLUSTER", "mine", "TRACE_ON", "mine")
	c.mustSend("T", 0, "x", forged)
	rs := c.read("T", 0, 0)
	require.Len(t, rs, 1)
	p := properties(rs[0])
	require.Equal(t, "mine", p["MSG_REGION"], "kept as it came, as by RocketMQ")
	c = r.restart()
	require.Empty(t, c.read("Victim", 0, 0))
	require.Zero(t, r.b.Info().Timers)
}

// C035: the last separator may be missing.
func (s suite) TestC035AMissingLastSeparatorGluesNothingTogether(t *testing.T) {
	_, c := s.start(t, options{queues: 1})
	for _, p := range []string{"KEYS\x01k\x02TAGS\x01TagA", "KEYS\x01k\x02TAGS\x01TagA\x02", "UNIQ_KEY\x01U\x02TAGS\x01TagA"} {
		c.mustSend("T", 0, "x", p)
	}
	a := c.pull("G", "T", 0, 0, byTags("TagA"))
	rs := a.records
	require.Len(t, rs, 3)
	for _, rec := range rs {
		require.Equal(t, "TagA", properties(rec)["TAGS"])
		require.Equal(t, "DefaultCluster", properties(rec)["CLUSTER"])
	}
	require.Equal(t, "U", properties(rs[2])["UNIQ_KEY"])
}

// C012: the raw string is kept; when a name occurs twice the later entry counts, as for Java, also for the index.
func (s suite) TestC012ThePropertiesStringIsKeptAsItCame(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	raw := "\x01\x02\x02a\x01\x02=\x01\x01x\x02TAGS\x01First\x02TAGS\x01Last\x02novalue\x02"
	c.mustSend("T", 0, "x", raw)
	rs := c.read("T", 0, 0)
	require.True(t, strings.HasPrefix(string(rs[0].Properties), raw), "%q", rs[0].Properties)
	for range 2 {
		requireStatus(t, c.pull("G", "T", 0, 0, byTags("Last")), pulling.Found)
		requireStatus(t, c.pull("G", "T", 0, 0, byTags("First")), pulling.NoMatchedMessage)
		c = r.restart()
	}
}

// A topic made by the first send.
func (s suite) TestATopicIsMadeByTheFirstSend(t *testing.T) {
	for _, test := range []struct {
		name   string
		fields sendOption
		want   *entry.Topic
	}{
		{"as the client asks", templateQueues(4), &entry.Topic{ReadQueues: 4, WriteQueues: 4, Perm: 6}},
		{"no more than the template", templateQueues(100), &entry.Topic{ReadQueues: 8, WriteQueues: 8, Perm: 6}},
		{"from another template", combine(template("Template"), templateQueues(100)), &entry.Topic{ReadQueues: 2, WriteQueues: 2, Perm: 6, MultiTag: true}},
		{"template that does not inherit", template("Plain"), nil},
		{"template that is not there", template("Nothing"), nil},
		{"no template", template(""), nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			r, c := s.start(t, options{})
			r.putTopic("Template", 2, 2, 7, func(t *entry.Topic) { t.MultiTag = true })
			r.makeTopic("Plain", 2)
			a := c.send("New", 0, "x", "", test.fields)
			got, ok := r.b.Topic("New")
			if test.want == nil {
				requireRefused(t, a.err, refusal.TopicNotFound, "apply first")
				require.False(t, ok)
				return
			}
			require.NoError(t, a.err)
			require.NotZero(t, got.ID)
			test.want.Name, test.want.ID = "New", got.ID
			require.Equal(t, *test.want, got)
			require.Len(t, c.read("New", 0, 0), 1)
		})
	}
}

// Fewer queues than the one that is asked for.
func (s suite) TestATopicIsMadeEvenIfTheMessageDoesNotFitIt(t *testing.T) {
	_, c := s.start(t, options{})
	requireRefused(t, c.send("New", 5, "x", "", templateQueues(2)).err, refusal.InvalidQueue)
	c.mustSend("New", 1, "x", "")
	requireRefused(t, c.send("Usual", 8, "x", "", templateQueues(-3)).err, refusal.InvalidQueue) // it has those of the template
}

// quirk 5 and docs/reference/compat.md: the switch of automatic creation takes effect at once, in both directions.
func (s suite) TestAutomaticCreationCanBeSwitched(t *testing.T) {
	r, c := s.start(t, options{config: func(c *broker.Config) { c.AutoCreateTopics = false }})
	r.putTopic("Template", 1, 1, 7)
	for _, name := range []string{"TBW102", "AUTO_CREATE_TOPIC_KEY", "Template", r.b.Config().Name, r.b.Config().Cluster} {
		requireRefused(t, c.send("New", 0, "x", "", template(name)).err, refusal.TopicNotFound)
	}
	r.configure(func(c *broker.Config) { c.AutoCreateTopics = true })
	c.mustSend("New", 0, "x", "")
	r.configure(func(c *broker.Config) { c.AutoCreateTopics = false })
	requireRefused(t, c.send("Newer", 0, "x", "").err, refusal.TopicNotFound)
	c.mustSend("New", 0, "x", "")
}

// The second of two creators gets what the first one made.
func (s suite) TestManySendersMakeATopicOnce(t *testing.T) {
	r, _ := s.start(t, options{})
	_, before, _ := r.b.Registry.Topics()
	var answers []<-chan sent
	for i := range int32(8) {
		c := r.client()
		answers = append(answers, c.sendLater("New", 0, fmt.Sprint(i), "", templateQueues(i+1)))
	}
	for _, a := range answers {
		require.NoError(t, wait(t, a).err)
	}
	_, after, _ := r.b.Registry.Topics()
	require.Equal(t, before+1, after, "the topic was made once")
	require.Len(t, r.client().read("New", 0, 0), 8)
}

// A full disk makes the broker unavailable to producers, and consumers go on.
func (s suite) TestC199C200SendsAreRefusedWhileTheDiskIsTooFull(t *testing.T) {
	r, c := s.start(t, options{queues: 1, config: func(c *broker.Config) { c.RetentionPeriod = 5 * time.Millisecond }})
	c.mustSend("T", 0, "before", "")
	r.configure(func(c *broker.Config) { c.DiskStopUse = -1 })
	refused := func() bool { return refusedFor(c.send("T", 0, "x", "").err, refusal.Unavailable) }
	eventually(t, refused, "sends are refused")
	a := c.send("T", 0, "x", "")
	require.ErrorContains(t, a.err, "disk-stop-use")
	require.ErrorContains(t, a.err, "diskSpaceWarningLevelRatio")
	require.Equal(t, "before", string(c.read("T", 0, 0)[0].Body), "consumers go on")
	r.configure(func(c *broker.Config) { c.DiskStopUse = 0.9 })
	eventually(t, func() bool { return !refused() }, "sends are accepted again by themselves")
}

// The queue is the priority's, whatever the client chose; in a message of another type the priority is dropped.
func (s suite) TestThePriorityOfAMessageIsItsQueue(t *testing.T) {
	_, c := s.start(t, options{queues: 4})
	for priority, queue := range map[string]int32{"0": 0, "2": 2, "3": 3, "9": 3, "2147483647": 3, "-1": 1, "high": 1, "99999999999": 1} {
		a := c.stored("T", 1, priority, props("_SYS_MSG_PRIORITY_", priority))
		require.Equal(t, queue, a.Queue, priority)
		got := c.read("T", int(queue), int64(a.Offset))[0]
		require.Equal(t, priority, string(got.Body))
		require.Contains(t, string(got.Properties), "_SYS_MSG_PRIORITY_")
	}
	a := c.stored("T", 1, "x", props("_SYS_MSG_PRIORITY_", "3", "__SHARDINGKEY", "k", "A", "b"))
	require.Equal(t, int32(1), a.Queue)
	got := c.read("T", 1, int64(a.Offset))[0]
	require.NotContains(t, string(got.Properties), "_SYS_MSG_PRIORITY_")
	require.Contains(t, string(got.Properties), "A\x01b")
}

// RocketMQ's broker takes any type; it is the proxy that compares, and here the broker if it is told to.
func (s suite) TestMessageTypesAreCompared(t *testing.T) {
	r, c := s.start(t, options{})
	types := map[string]string{
		"NORMAL": "", "FIFO": props("__SHARDINGKEY", "k"), "DELAY": props("DELAY", "1"), "TRANSACTION": props("TRAN_MSG", "true", "PGROUP", "P"), "PRIORITY": props("_SYS_MSG_PRIORITY_", "1"),
	}
	for topic := range types {
		r.makeWith(topic, 1, "+message.type="+topic)
	}
	r.makeWith("Any", 1, "+message.type=UNSPECIFIED")
	r.makeTopic("Plain", 1)
	for _, on := range []bool{false, true} {
		r.configure(func(c *broker.Config) { c.CheckTypes = on })
		for kind, properties := range types {
			for topic := range types {
				a := c.send(topic, 0, "x", properties)
				if on && kind != topic {
					requireRefused(t, a.err, refusal.MessageIllegal)
					require.ErrorContains(t, a.err, "is for messages of type "+topic)
				} else {
					require.NoError(t, a.err)
				}
			}
			c.mustSend("Any", 0, "x", properties)
			c.mustSend("Plain", 0, "x", properties)
		}
	}
	requireRefused(t, c.send("FIFO", 0, batch(batchMember{0, "x", ""}), "", asBatch).err, refusal.MessageIllegal)
}
