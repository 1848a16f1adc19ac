package classic_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

func (c *client) topicConfig(name string) string {
	c.t.Helper()
	return string(c.ok(protocol.ReqGetTopicConfig, ext{"topic": name, "lo": true}, nil).Body)
}

// Code 17 and 351.
func TestATopicIsMadeAndChanged(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		a := c.call(protocol.ReqGetTopicConfig, ext{"topic": "T"}, nil)
		require.Equal(t, int32(17), a.Code)
		require.Equal(t, "No topic in this broker. topic: T", a.Remark)
		c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("T", 3, 5, 6, ext{"order": true, "topicFilterType": "MULTI_TAG", "topicSysFlag": 2, "attributes": "+message.type=FIFO,+reserve.time=5"}), nil)
		want := `{"attributes":{"message.type":"FIFO","reserve.time":"5"},"order":true,"perm":6,"readQueueNums":3,"topicFilterType":"MULTI_TAG","topicName":"T","topicSysFlag":2,"writeQueueNums":5}`
		require.JSONEq(t, want, c.topicConfig("T"))
		_, before, _ := r.b.Registry.Topics()
		c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("T", 3, 5, 6, ext{"order": true, "topicFilterType": "MULTI_TAG", "topicSysFlag": 2}), nil)
		_, after, _ := r.b.Registry.Topics()
		require.Equal(t, before, after, "the same again is no change; attributes stay")
		c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("T", 9, 7, 4, ext{"attributes": "-reserve.time,+message.type=NORMAL"}), nil)
		want = `{"attributes":{"message.type":"NORMAL"},"order":false,"perm":4,"readQueueNums":9,"topicFilterType":"SINGLE_TAG","topicName":"T","topicSysFlag":0,"writeQueueNums":7}`
		require.JSONEq(t, want, c.topicConfig("T"))
		r.restart()
		c = r.client(t)
		require.JSONEq(t, want, c.topicConfig("T"))
	})
}

// C155: names and numbers are checked when a topic is made.
func TestC155ABadTopicIsRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, test := range []struct {
		name   string
		fields ext
		code   int32
		remark string
	}{
		{"name with a dot", topicFields("a.b", 1, 1, 6, nil), 29, "a.b"},
		{"blank name", topicFields(" ", 1, 1, 6, nil), 29, "blank"},
		{"128 bytes", topicFields(strings.Repeat("t", 128), 1, 1, 6, nil), 29, "too long"},
		{"retry topic of 256 bytes", topicFields("%RETRY%"+strings.Repeat("t", 249), 1, 1, 6, nil), 29, "too long"},
		{"template", topicFields("TBW102", 1, 1, 6, nil), 29, "The topic[TBW102] is conflict with system topic."},
		{"timer topic", topicFields("rmq_sys_wheel_timer", 1, 1, 6, nil), 29, "conflict"},
		{"topic of the cluster", topicFields("DefaultCluster", 1, 1, 6, nil), 29, "conflict"},
		{"topic of the broker", topicFields("broker-a", 1, 1, 6, nil), 29, "conflict"},
		{"reply topic", topicFields("DefaultCluster_REPLY_TOPIC", 1, 1, 6, nil), 29, "conflict"},
		{"negative queues", topicFields("T", -1, 1, 6, nil), 29, "queues"},
		{"too many queues", topicFields("T", 1, 1<<30, 6, nil), 29, "queues"},
		{"permission", topicFields("T", 1, 1, 8, nil), 29, "permission"},
		{"number that is none", topicFields("T", 1, 1, 6, ext{"readQueueNums": "many"}), 1, "readQueueNums"},
		{"number that is too large", topicFields("T", 1, 1, 6, ext{"readQueueNums": "4294967296"}), 1, "readQueueNums"},
		{"unknown attribute", topicFields("T", 1, 1, 6, ext{"attributes": "+colour=red"}), 1, "colour"},
		{"attribute's value", topicFields("T", 1, 1, 6, ext{"attributes": "+message.type=ODD"}), 1, "ODD"},
		{"attribute twice", topicFields("T", 1, 1, 6, ext{"attributes": "+message.type=FIFO,+message.type=FIFO"}), 1, "message.type"},
		{"attribute added and removed", topicFields("T", 1, 1, 6, ext{"attributes": "+message.type=FIFO,-message.type"}), 1, "message.type"},
		{"attribute without a sign", topicFields("T", 1, 1, 6, ext{"attributes": "message.type=FIFO"}), 1, "message.type"},
		{"sign in an attribute's name", topicFields("T", 1, 1, 6, ext{"attributes": "++message.type=FIFO"}), 1, "message.type"},
		{"removal of nothing", topicFields("T", 1, 1, 6, ext{"attributes": "-message.type"}), 1, "message.type"},
		{"batch queues", topicFields("T", 1, 1, 6, ext{"attributes": "+queue.type=BatchCQ"}), 1, "not supported"},
		{"nothing at all", nil, 1, "topic"},
	} {
		t.Run(test.name, func(t *testing.T) {
			a := c.call(protocol.ReqUpdateAndCreateTopic, test.fields, nil)
			require.Equal(t, test.code, a.Code, a.Remark)
			require.Contains(t, a.Remark, test.remark)
		})
	}
	_, ok := r.b.Topic("T")
	require.False(t, ok)
	long := "%RETRY%" + strings.Repeat("g", 120)
	c.makeTopic(long, 1)

	c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("Fixed", 1, 1, 6, ext{"attributes": "+queue.type=SimpleCQ"}), nil)
	for _, change := range []string{"+queue.type=SimpleCQ", "-queue.type"} {
		a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("Fixed", 1, 1, 6, ext{"attributes": change}), nil)
		require.Equal(t, int32(1), a.Code)
		require.Contains(t, a.Remark, "unchangeable")
	}
}

// Code 18.
func TestManyTopicsAreMadeAtOnce(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	list := protocol.TopicConfigList{TopicConfigList: []protocol.TopicConfig{
		{TopicName: "A", ReadQueueNums: 2, WriteQueueNums: 2, Perm: 6, TopicFilterType: protocol.SingleTag, Attributes: map[string]string{"+message.type": "FIFO"}},
		{TopicName: "B", ReadQueueNums: 1, WriteQueueNums: 1, Perm: 6, TopicFilterType: protocol.SingleTag},
	}}
	c.ok(protocol.ReqUpdateAndCreateTopicList, nil, protocol.AppendJSON(nil, &list))
	a, _ := r.b.Topic("A")
	require.Equal(t, map[string]string{"message.type": "FIFO"}, a.Attributes)
	_, ok := r.b.Topic("B")
	require.True(t, ok)
	list.TopicConfigList = append(list.TopicConfigList[1:], protocol.TopicConfig{TopicName: "a.b", Perm: 6})
	require.Equal(t, int32(29), c.call(protocol.ReqUpdateAndCreateTopicList, nil, protocol.AppendJSON(nil, &list)).Code)
	require.Equal(t, int32(1), c.call(protocol.ReqUpdateAndCreateTopicList, nil, []byte("{")).Code)
}

// Code 215; C156, C158, C212.
func TestC158C212ATopicIsDeleted(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, system := range []string{"TBW102", "SCHEDULE_TOPIC_XXXX", "DefaultCluster", "broker-a"} {
		a := c.call(protocol.ReqDeleteTopicInBroker, ext{"topic": system}, nil)
		require.Equal(t, int32(29), a.Code, a.Remark)
	}
	require.Equal(t, int32(29), c.call(protocol.ReqDeleteTopicInBroker, ext{"topic": "a.b"}, nil).Code)
	c.ok(protocol.ReqDeleteTopicInBroker, ext{"topic": "Nothing"}, nil)

	c.makeTopic("T", 2)
	c.makeTopic("%RETRY%G_T", 1)
	c.makeTopic("%RETRY%H_T", 1)
	c.mustSend("T", 1, "old", "")
	require.Equal(t, int32(0), c.commit("G", "T", 1, 1).Code)
	c.ok(protocol.ReqDeleteTopicInBroker, ext{"topic": "T"}, nil)
	for topic, there := range map[string]bool{"T": false, "%RETRY%G_T": false, "%RETRY%H_T": true} {
		_, ok := r.b.Topic(topic)
		require.Equal(t, there, ok, topic)
	}
	require.Equal(t, int32(17), c.pull("G", "T", 1, 0, nil).Code)
	require.Equal(t, int32(0), c.call(protocol.ReqGetMaxOffset, ext{"topic": "T", "queueId": 1}, nil).Code)
	r.restart()
	c = r.client(t)
	_, ok := r.b.Topic("T")
	require.False(t, ok)
	c.makeTopic("T", 2)
	require.Equal(t, int64(0), c.mustSend("T", 1, "new", ""))
	require.Equal(t, []string{"new"}, bodies(c.read("T", 1, 0)))
}

// The whole table, or pages of it.
func TestTheTableOfTopicsIsTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 3)
	a := c.ok(protocol.ReqGetAllTopicConfig, nil, nil)
	var all protocol.TopicConfigWrapper
	require.NoError(t, protocol.ParseJSON(a.Body, &all))
	require.Equal(t, len(all.TopicConfigTable), int(number(t, a, "totalTopicNum")))
	require.Equal(t, int32(3), all.TopicConfigTable["T"].ReadQueueNums)
	require.Equal(t, int32(7), all.TopicConfigTable["TBW102"].Perm)
	require.Equal(t, int32(1024), all.TopicConfigTable["BenchmarkTest"].ReadQueueNums)
	require.Equal(t, int32(18), all.TopicConfigTable["SCHEDULE_TOPIC_XXXX"].WriteQueueNums)
	require.Positive(t, all.DataVersion.Counter)
	require.Positive(t, all.DataVersion.Timestamp)

	version, err := json.Marshal(map[string]int64{"counter": all.DataVersion.Counter, "timestamp": all.DataVersion.Timestamp, "stateVersion": 0})
	require.NoError(t, err)
	got := map[string]bool{}
	for seq := 0; seq < len(all.TopicConfigTable); seq += 4 {
		a := c.ok(protocol.ReqGetAllTopicConfig, ext{"topicSeq": seq, "maxTopicNum": 4, "dataVersion": string(version)}, nil)
		var page protocol.TopicConfigWrapper
		require.NoError(t, protocol.ParseJSON(a.Body, &page))
		require.LessOrEqual(t, len(page.TopicConfigTable), 4)
		require.Equal(t, len(all.TopicConfigTable), int(number(t, a, "totalTopicNum")))
		for name := range page.TopicConfigTable {
			require.False(t, got[name], name)
			got[name] = true
		}
	}
	require.Len(t, got, len(all.TopicConfigTable))
	a = c.ok(protocol.ReqGetAllTopicConfig, ext{"topicSeq": 4, "maxTopicNum": 1, "dataVersion": `{"counter":1}`}, nil)
	var first protocol.TopicConfigWrapper
	require.NoError(t, protocol.ParseJSON(a.Body, &first))
	require.Contains(t, first.TopicConfigTable, "BenchmarkTest", "the table has changed: it begins anew")
	for _, f := range []ext{{"topicSeq": -5}, {"topicSeq": 1 << 30, "dataVersion": string(version)}, {"maxTopicNum": -1}} {
		c.ok(protocol.ReqGetAllTopicConfig, f, nil)
	}
}

// Code 305.
func TestSystemTopicsAreTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	a := c.ok(protocol.ReqGetSystemTopicListFromBroker, nil, nil)
	var list protocol.TopicList
	require.NoError(t, protocol.ParseJSON(a.Body, &list))
	require.Subset(t, list.TopicList, []string{
		"TBW102", "SCHEDULE_TOPIC_XXXX", "BenchmarkTest", "RMQ_SYS_TRANS_HALF_TOPIC", "RMQ_SYS_TRACE_TOPIC", "RMQ_SYS_TRANS_OP_HALF_TOPIC",
		"SELF_TEST_TOPIC", "OFFSET_MOVED_EVENT", "DefaultCluster", "broker-a", "DefaultCluster_REPLY_TOPIC", "rmq_sys_wheel_timer",
		"rmq_sys_REVIVE_LOG_DefaultCluster", "rmq_sys_SYNC_BROKER_MEMBER_broker-a",
	})
	require.NotContains(t, list.TopicList, "T")
}

// C232: numbers may go down; what is in the queues stays, and comes back with them.
func TestC232QueuesComeBackWithWhatIsInThem(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 4)
	c.mustSend("T", 3, "x", "")
	c.putTopic("T", 2, 2, 6)
	require.Equal(t, int32(29), c.pull("G", "T", 3, 0, nil).Code)
	require.Equal(t, int32(29), c.send("T", 3, "y", "").Code)
	r.restart()
	c = r.client(t)
	c.putTopic("T", 12, 16, 6)
	require.Equal(t, []string{"x"}, bodies(c.read("T", 3, 0)))
	require.Equal(t, int64(0), c.mustSend("T", 15, "z", ""))
}

// Codes 200, 225, 201 and 352.
func TestAGroupIsMadeAndChanged(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		body := `{"attributes":{"priority.factor":"5"},"brokerId":3,"consumeBroadcastEnable":false,"consumeEnable":false,"consumeFromMinEnable":false,"consumeMessageOrderly":true,"consumeTimeoutMinute":7,"groupName":"G","groupRetryPolicy":{"exponentialRetryPolicy":{"initial":5000,"max":7200000,"multiplier":2},"type":"EXPONENTIAL"},"groupSysFlag":4,"notifyConsumerIdsChangedEnable":false,"retryMaxTimes":5,"retryQueueNums":2,"whichBrokerWhenConsumeSlowly":9}`
		c.ok(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, []byte(body))
		get := func(c *client) string {
			return string(c.ok(protocol.ReqGetSubscriptiongroupConfig, ext{"group": "G"}, nil).Body)
		}
		require.JSONEq(t, body, get(c))
		_, before, _ := r.b.Registry.Groups()
		c.ok(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, []byte(body))
		_, after, _ := r.b.Registry.Groups()
		require.Equal(t, before, after, "the same again is no change")
		r.restart()
		c = r.client(t)
		require.JSONEq(t, body, get(c))

		a := c.ok(protocol.ReqGetAllSubscriptiongroupConfig, nil, nil)
		var all protocol.SubscriptionGroupWrapper
		require.NoError(t, protocol.ParseJSON(a.Body, &all))
		require.Equal(t, int32(5), all.SubscriptionGroupTable["G"].RetryMaxTimes)
		require.Contains(t, all.SubscriptionGroupTable, "TOOLS_CONSUMER")
		require.Equal(t, len(all.SubscriptionGroupTable), int(number(t, a, "totalGroupNum")))
		a = c.ok(protocol.ReqGetAllSubscriptiongroupConfig, ext{"groupSeq": 0, "maxGroupNum": 3, "dataVersion": ""}, nil)
		var page protocol.SubscriptionGroupWrapper
		require.NoError(t, protocol.ParseJSON(a.Body, &page))
		require.Len(t, page.SubscriptionGroupTable, 3)
	})
}

func TestABadGroupIsRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, body := range []string{
		`{"groupName":"a.b"}`, `{"groupName":" "}`, `{}`, `{"groupName":"` + strings.Repeat("g", 121) + `"}`, `{"groupName":"G","retryQueueNums":-1}`, `{"groupName":"G","retryQueueNums":1000000}`,
	} {
		require.Equal(t, int32(29), c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, []byte(body)).Code, body)
		require.Equal(t, int32(29), c.call(protocol.ReqUpdateAndCreateSubscriptiongroupList, nil, []byte(`{"groupConfigList":[{"groupName":"Good"},`+body+`]}`)).Code, body)
	}
	require.Equal(t, int32(1), c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, []byte("{")).Code)
	require.Equal(t, int32(1), c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, nil).Code)
	_, ok := r.b.Group("Good")
	require.False(t, ok, "a list is stored whole or not at all")
	c.ok(protocol.ReqUpdateAndCreateSubscriptiongroupList, nil, []byte(`{"groupConfigList":[{"groupName":"Good"}]}`))
	g, ok := r.b.Group("Good")
	require.True(t, ok)
	require.True(t, g.ConsumeEnable, "what an old tool does not say is on")
}

// Asking for a group makes it, when that is allowed.
func TestAskingForAGroupMakesIt(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	a := c.ok(protocol.ReqGetSubscriptiongroupConfig, ext{"group": "New"}, nil)
	require.JSONEq(t, `{"attributes":{},"brokerId":0,"consumeBroadcastEnable":true,"consumeEnable":true,"consumeFromMinEnable":true,"consumeMessageOrderly":false,"consumeTimeoutMinute":15,"groupName":"New","groupRetryPolicy":{"type":"CUSTOMIZED"},"groupSysFlag":0,"notifyConsumerIdsChangedEnable":true,"retryMaxTimes":16,"retryQueueNums":1,"whichBrokerWhenConsumeSlowly":1}`, string(a.Body))
	r.configure(func(c *broker.Config) { c.AutoCreateGroups = false })
	require.Equal(t, int32(26), c.call(protocol.ReqGetSubscriptiongroupConfig, ext{"group": "Newer"}, nil).Code)
	require.Equal(t, int32(0), c.call(protocol.ReqGetSubscriptiongroupConfig, ext{"group": "CID_RMQ_SYS_x"}, nil).Code)
}

// Code 207.
func TestAGroupIsDeleted(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeGroup("G", nil)
	c.ok(protocol.ReqDeleteSubscriptiongroup, ext{"groupName": "G", "cleanOffset": true}, nil)
	_, ok := r.b.Group("G")
	require.False(t, ok)
	c.ok(protocol.ReqDeleteSubscriptiongroup, ext{"groupName": "G"}, nil)
	require.Equal(t, int32(1), c.call(protocol.ReqDeleteSubscriptiongroup, nil, nil).Code)
	r.restart()
	_, ok = r.b.Group("G")
	require.False(t, ok)
}

// Many administrators at once do not undo each other's changes.
func TestChangesOfOneTopicDoNotGetLost(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	attributes := []string{"+message.type=FIFO", "+reserve.time=5", "+lite.topic.expiration=7"}
	var answers []<-chan *protocol.Command
	for _, a := range attributes {
		answers = append(answers, r.client(t).later(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": a}), nil))
	}
	for _, a := range answers {
		got := wait(t, a)
		require.Equal(t, int32(0), got.Code, got.Remark)
	}
	topic, _ := r.b.Topic("T")
	require.Len(t, topic.Attributes, 3, fmt.Sprint(topic.Attributes))
}

const compacted = "+cleanup.policy=COMPACTION"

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

func TestAttributesOfATopicAreRefusedWithWhatIsPossible(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.RetentionBytes = 1 << 20 }})
	c := r.client(t)
	for attributes, want := range map[string]string{
		"+message.type=ANY":         "it is one of NORMAL, FIFO, DELAY,",
		"+reserve.time=x":           "it is a number from -1 to",
		"+nonsense=1":               "there are cleanup.policy, compaction.lag, compaction.max.lag, consistency, dedup,",
		"+retention.time=soon":      "it is a duration of at least 1s, like 24h",
		"+retention.time=10ms":      "it is a duration of at least 1s, like 24h",
		"+tombstone.time=-1s":       "it is a duration like 0s",
		"+retention.bytes=-1":       "it is a number of bytes",
		"+retention.bytes=10000000": "the log has only 1048576 bytes (retention-bytes)",
		"+message.type=MIXED":       "mixed-message-types",
		"+compaction.lag=2h,+compaction.max.lag=1h," + compacted: "less than compaction.lag",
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

func TestBadDedupAttributesAreRefused(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.MaxDedup = 5000 }})
	c := r.client(t)
	for attributes, remark := range map[string]string{
		"+dedup=yes":                              "attribute dedup is \"yes\": it is off, unique-key or key:PROPERTY",
		"+dedup=key:":                             "key:PROPERTY",
		"+dedup=unique-key,+dedup.window.time=5":  "attribute dedup.window.time is \"5\": it is a duration from 1s to 168h0m0s",
		"+dedup.window.count=10":                  "attribute dedup.window.count is \"10\": it is a number of messages from 1000 to 16777216",
		"+dedup=unique-key":                       "the limit is 5000 (max-dedup-messages)",
		"+dedup=off,+dedup.window.count=99999999": "dedup.window.count",
	} {
		a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("T", 1, 1, 6, ext{"attributes": attributes}), nil)
		require.Equal(t, int32(29), a.Code, attributes)
		require.Contains(t, a.Remark, remark)
	}
	c.makeGroup("G", nil)
	a := c.call(protocol.ReqUpdateAndCreateTopic, topicFields("%RETRY%G", 1, 1, 6, ext{"attributes": "+dedup=unique-key"}), nil)
	require.Equal(t, int32(29), a.Code)
	require.Contains(t, a.Remark, "retries")
	c.makeWith("T", 1, "+dedup=unique-key,+dedup.window.count=5000")
	c.makeWith("T", 2, "+dedup.window.count=4000")
	a = c.call(protocol.ReqUpdateAndCreateTopic, topicFields("U", 1, 1, 6, ext{"attributes": "+dedup=unique-key,+dedup.window.count=1001"}), nil)
	require.Contains(t, a.Remark, "5001 messages with the 1001 of topic U")
	c.makeWith("T", 2, "+dedup=off")
	c.makeWith("U", 1, "+dedup=unique-key,+dedup.window.count=5000")
}

// broadcastGroup makes a group with attributes of its broadcast mode.
func (c *client) broadcastGroup(name string, attributes map[string]string) {
	c.makeGroup(name, func(g *protocol.SubscriptionGroupConfig) { g.Attributes = attributes })
}

func TestBadAttributesOfAGroupAreRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	config := protocol.NewSubscriptionGroupConfig("G")
	for name, value := range map[string]string{"broadcast.progress": "on", "+broadcast.retry": "all"} {
		config.Attributes = map[string]string{name: value}
		a := c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &config))
		require.Equal(t, int32(29), a.Code)
		require.Contains(t, a.Remark, "is not possible for attribute broadcast.")
	}
	c.broadcastGroup("G", map[string]string{"+broadcast.retry": "member", "+other": "x"})
	c.broadcastGroup("G", map[string]string{"-other": "", "+broadcast.progress": "server"})
	g, _ := r.b.Group("G")
	require.Equal(t, map[string]string{"broadcast.retry": "member", "broadcast.progress": "server"}, g.Attributes)
}
