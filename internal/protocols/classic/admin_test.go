package classic_test

import (
	"encoding/json"
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// member is a consumer that answers what administrators ask, as it is told to.
func (r *rig) member(t testing.TB, id, group string, answer func(*protocol.Command) *protocol.Command, topics ...string) (c *client, asked chan *protocol.Command) {
	t.Helper()
	c, asked = r.requester(t, id, answer)
	c.join(id, group, topics...)
	for len(asked) > 0 { // notices of the group
		<-asked
	}
	return c, asked
}

// next is the next request of a code.
func next(t testing.TB, asked <-chan *protocol.Command, code int32) *protocol.Command {
	t.Helper()
	for {
		if c := wait(t, asked); c.Code == code {
			return c
		}
	}
}

// says answers with a body, and a remark as Java clients have it.
func says(body string) func(*protocol.Command) *protocol.Command {
	return func(c *protocol.Command) *protocol.Command {
		if c.IsOneway() {
			return nil
		}
		a := c.Reply(protocol.RespSuccess, "as I say")
		a.Body = []byte(body)
		return a
	}
}

// Asked of the member, answered in its own words.
func TestAMemberTellsWhatItIsDoing(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		_, asked := r.member(t, "m1", "G", says(`{"properties":{"PROP_CONSUME_TYPE":"x"}}`), "T")
		a := c.ok(protocol.ReqGetConsumerRunningInfo, ext{"consumerGroup": "G", "clientId": "m1", "jstackEnable": true}, nil)
		require.Equal(t, `{"properties":{"PROP_CONSUME_TYPE":"x"}}`, string(a.Body))
		require.Equal(t, "as I say", a.Remark)
		q := next(t, asked, protocol.ReqGetConsumerRunningInfo)
		require.False(t, q.IsOneway())
		require.Equal(t, [3]string{"G", "m1", "true"}, [3]string{value(q, "consumerGroup"), value(q, "clientId"), value(q, "jstackEnable")})

		for _, f := range []ext{{"consumerGroup": "G", "clientId": "m2"}, {"consumerGroup": "H", "clientId": "m1"}} {
			a := c.call(protocol.ReqGetConsumerRunningInfo, f, nil)
			require.Equal(t, int32(1), a.Code)
			require.Contains(t, a.Remark, "not online")
		}
		require.Equal(t, int32(1), c.call(protocol.ReqGetConsumerRunningInfo, ext{"consumerGroup": "G"}, nil).Code, "clientId is missing")
	})
}

func TestAMemberThatGoesWhileItIsAskedIsAnError(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	m, asked := r.member(t, "m1", "G", func(*protocol.Command) *protocol.Command { return nil })
	answer := c.later(protocol.ReqGetConsumerRunningInfo, ext{"consumerGroup": "G", "clientId": "m1", "jstackEnable": false}, nil)
	next(t, asked, protocol.ReqGetConsumerRunningInfo)
	m.close()
	a := wait(t, answer)
	require.Equal(t, int32(1), a.Code)
	require.Contains(t, a.Remark, "m1")
}

func TestMembersThatAreTooOldAreNotAsked(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	old := r.client(t)
	old.version = 20
	old.join("old", "G", "T")
	for code, f := range map[int32]ext{
		protocol.ReqGetConsumerRunningInfo:          {"consumerGroup": "G", "clientId": "old"},
		protocol.ReqInvokeBrokerToGetConsumerStatus: {"group": "G", "topic": "T"},
	} {
		require.Equal(t, int32(1), c.call(code, f, nil).Code)
	}
}

// The stored record goes to the member, with the names and flags that it wants.
func TestAMessageIsConsumedDirectly(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		sent := c.send("T", 0, "hello", props("TAGS", "a"))
		_, asked := r.member(t, "m1", "G", says(`{"consumeResult":"CR_SUCCESS"}`), "T")
		f := ext{"consumerGroup": "G", "clientId": "m1", "msgId": value(sent, "msgId"), "topic": "T"}
		require.Equal(t, `{"consumeResult":"CR_SUCCESS"}`, string(c.ok(protocol.ReqConsumeMessageDirectly, f, nil).Body))
		q := next(t, asked, protocol.ReqConsumeMessageDirectly)
		require.Equal(t, []string{"hello"}, bodies(records(t, q.Body)))
		require.Equal(t, [4]string{"broker-a", "T", "0", "0"}, [4]string{value(q, "brokerName"), value(q, "topic"), value(q, "topicSysFlag"), value(q, "groupSysFlag")})
		require.Equal(t, int32(22), c.committed("G", "T", 0).Code, "nothing is committed by that")

		f["msgId"] = "nonsense"
		require.Equal(t, int32(29), c.call(protocol.ReqConsumeMessageDirectly, f, nil).Code)
		f["msgId"] = string(message.AppendOffsetID(nil, storeHost, 1<<40))
		require.Equal(t, int32(1), c.call(protocol.ReqConsumeMessageDirectly, f, nil).Code)
		f["clientId"] = "nobody"
		require.Contains(t, c.call(protocol.ReqConsumeMessageDirectly, f, nil).Remark, "not online")
	})
}

// Code 223.
func TestMembersTellTheirOffsets(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	require.Equal(t, int32(206), c.call(protocol.ReqInvokeBrokerToGetConsumerStatus, ext{"group": "G", "topic": "T"}, nil).Code)
	body := `{"messageQueueTable":{{"brokerName":"broker-a","queueId":1,"topic":"T"}:5,{"brokerName":"broker-a","queueId":0,"topic":"U"}:7}}`
	r.member(t, "m1", "G", says(body), "T")
	r.member(t, "m2", "G", says(`{"messageQueueTable":{}}`), "T")
	ask := func(clientID string) map[string]map[protocol.MessageQueue]int64 {
		f := ext{"group": "G", "topic": "T"}
		if clientID != "" {
			f["clientAddr"] = clientID
		}
		return parse[protocol.GetConsumerStatusBody](t, c.call(protocol.ReqInvokeBrokerToGetConsumerStatus, f, nil)).ConsumerTable
	}
	require.Equal(t, map[string]map[protocol.MessageQueue]int64{"m1": {queueOf("T", 1): 5}, "m2": {}}, ask(""))
	require.Equal(t, map[string]map[protocol.MessageQueue]int64{"m1": {queueOf("T", 1): 5}}, ask("m1"))
	require.Equal(t, int32(206), c.call(protocol.ReqInvokeBrokerToGetConsumerStatus, ext{"group": "G", "topic": "T", "clientAddr": "m3"}, nil).Code)
	r.member(t, "bad", "G", says(`{`), "T")
	require.Equal(t, int32(1), c.call(protocol.ReqInvokeBrokerToGetConsumerStatus, ext{"group": "G", "topic": "T", "clientAddr": "bad"}, nil).Code)
}

// The way of resets before brokers did them (useServerSideResetOffset=false).
func TestMembersResetTheirOffsetsWhenTheServerDoesNot(t *testing.T) {
	r := start(t, rigOptions{config: func(c *broker.Config) { c.ServerReset = false }})
	c := r.client(t)
	c.makeTopic("T", 1)
	for range 5 {
		c.mustSend("T", 0, "x", "")
	}
	reset := func(offset int64, force bool) *protocol.Command {
		f := resetFields("G", "T", 0, offset, 0)
		f["isForce"] = force
		return c.call(protocol.ReqInvokeBrokerToResetOffset, f, nil)
	}
	c.makeGroup("G", nil)
	require.Equal(t, int32(206), reset(1, true).Code, "nobody could do it")
	m, asked := r.member(t, "m1", "G", says(""), "T")
	require.Equal(t, int32(1), reset(1, true).Code, "the group has consumed nothing yet")
	m.commit("G", "T", 0, 3)
	table := parse[protocol.ResetOffsetBody](t, reset(5, false)).OffsetTable
	require.Equal(t, map[protocol.MessageQueue]int64{queueOf("T", 0): 3}, table, "it goes back only, unless forced")
	require.Equal(t, map[protocol.MessageQueue]int64{queueOf("T", 0): 1}, parse[protocol.ResetOffsetBody](t, reset(1, false)).OffsetTable)
	for _, want := range []int64{3, 1} {
		q := next(t, asked, protocol.ReqResetConsumerClientOffset)
		require.True(t, q.IsOneway())
		require.Equal(t, [3]string{"G", "T", "false"}, [3]string{value(q, "group"), value(q, "topic"), value(q, "isForce")})
		var body protocol.ResetOffsetBody
		require.NoError(t, protocol.ParseJSON(q.Body, &body))
		require.Equal(t, map[protocol.MessageQueue]int64{queueOf("T", 0): want}, body.OffsetTable)
	}
	c.requireCommitted("G", "T", 0, 1)
	require.Equal(t, int32(0), m.commit("G", "T", 0, 2).Code, "no pull has to come first")
	c.requireCommitted("G", "T", 0, 2)
}

// Code 315.
func TestWhatPassedIsTold(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		ask := func(name, key string) *protocol.Command {
			return c.call(protocol.ReqViewBrokerStatsData, ext{"statsName": name, "statsKey": key}, nil)
		}
		eventually(t, func() bool { return ask("BROKER_PUT_NUMS", "DefaultCluster").Code == 0 }, "the first reading")
		c.makeTopic("T", 2)
		a := ask("TOPIC_PUT_NUMS", "T")
		require.Equal(t, int32(1), a.Code)
		require.Equal(t, "The stats <TOPIC_PUT_NUMS> <T> not exist", a.Remark)
		require.Equal(t, "The stats <NO_SUCH> not exist", ask("NO_SUCH", "T").Remark)
		for i := range 6 {
			c.mustSend("T", i%2, "hello", "")
		}
		got := int64(len(c.read("T", 0, 0)))
		require.Equal(t, int64(3), got)
		var puts protocol.BrokerStatsData
		eventually(t, func() bool {
			puts = parse[protocol.BrokerStatsData](t, ask("TOPIC_PUT_NUMS", "T"))
			return puts.StatsMinute.Tps > 0
		}, "there is no rate within the millisecond of the first reading")
		require.Equal(t, [3]int64{6, 6, 6}, [3]int64{puts.StatsMinute.Sum, puts.StatsHour.Sum, puts.StatsDay.Sum})
		require.InDelta(t, 1, puts.StatsMinute.Avgpt, 1e-9)
		size := parse[protocol.BrokerStatsData](t, ask("TOPIC_PUT_SIZE", "T"))
		require.Greater(t, size.StatsDay.Avgpt, 100.0, "bytes of a record")
		gets := parse[protocol.BrokerStatsData](t, ask("GROUP_GET_NUMS", "T@READER"))
		require.Equal(t, got, gets.StatsMinute.Sum)
		require.Greater(t, parse[protocol.BrokerStatsData](t, ask("GROUP_GET_SIZE", "T@READER")).StatsMinute.Sum, 100*got)
		require.Equal(t, int32(1), ask("GROUP_GET_NUMS", "T@NOBODY").Code)
		require.GreaterOrEqual(t, parse[protocol.BrokerStatsData](t, ask("BROKER_GET_NUMS", "DefaultCluster")).StatsDay.Sum, got)
		require.Equal(t, int32(1), ask("BROKER_PUT_NUMS", "AnotherCluster").Code)

		state := parse[protocol.TopicStatsTable](t, c.call(protocol.ReqGetTopicStatsInfo, ext{"topic": "T"}, nil))
		require.Positive(t, state.TopicPutTps)
		c.commit("READER", "T", 0, 3)
		progress := parse[protocol.ConsumeStats](t, c.call(protocol.ReqGetConsumeStats, ext{"consumerGroup": "READER"}, nil))
		require.Positive(t, progress.ConsumeTps)
		c.ok(protocol.ReqDeleteTopicInBroker, ext{"topic": "T"}, nil)
		require.Equal(t, int32(1), ask("TOPIC_PUT_NUMS", "T").Code, "it went with its topic")
	})
}

// Code 317.
func TestTheProgressOfAllGroupsIsTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.ok(protocol.ReqUpdateAndCreateTopic, topicFields("Ordered", 1, 1, 6, ext{"order": true}), nil)
	for _, topic := range []string{"T", "Ordered"} {
		for range 5 {
			c.mustSend(topic, 0, "x", "")
		}
		c.commit("G", topic, 0, 3)
	}
	c.commit("H", "T", 0, 1)
	ask := func(ordered bool) protocol.ConsumeStatsList {
		return parse[protocol.ConsumeStatsList](t, c.call(protocol.ReqGetBrokerConsumeStats, ext{"isOrder": ordered}, nil))
	}
	list := ask(false)
	require.Equal(t, storeHost.String(), list.BrokerAddr)
	require.Equal(t, int64(2+2+4), list.TotalDiff, "with the ordered topic")
	require.Len(t, list.ConsumeStatsList, 2)
	g := list.ConsumeStatsList[0]["G"]
	require.Len(t, g, 2)
	require.Equal(t, int64(3), g[1].OffsetTable[queueOf("T", 0)].ConsumerOffset)
	require.Contains(t, list.ConsumeStatsList[1], "H")
	ordered := ask(true)
	require.Equal(t, int64(2), ordered.TotalDiff)
	require.Contains(t, ordered.ConsumeStatsList[0]["G"][0].OffsetTable, queueOf("Ordered", 0))
}

// Codes 328 and 345.
func TestProducersAndSubscriptionsAreTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	p := r.client(t)
	p.version = 317
	h := heartbeat("p1")
	h.ProducerDataSet = []protocol.ProducerData{{GroupName: "P"}}
	before := time.Now().UnixMilli()
	p.beat(h)
	data := parse[protocol.ProducerTableInfo](t, c.call(protocol.ReqGetAllProducerInfo, nil, nil)).Data
	require.Len(t, data["P"], 1)
	require.GreaterOrEqual(t, data["P"][0].LastUpdateTimestamp, before)
	data["P"][0].LastUpdateTimestamp = 0
	require.Equal(t, protocol.ProducerInfo{ClientId: "p1", Language: "JAVA", Version: 317, RemoteIP: "/" + p.Local().String()}, data["P"][0])

	c.join("c1", "G", "T")
	ask := func(group, topic string) protocol.QuerySubscriptionResponse {
		return parse[protocol.QuerySubscriptionResponse](t, c.call(protocol.ReqQuerySubscriptionByConsumer, ext{"group": group, "topic": topic}, nil))
	}
	got := ask("G", "T")
	require.Equal(t, [3]string{"G", "T", "*"}, [3]string{got.Group, got.Topic, got.SubscriptionData.SubString})
	require.Nil(t, ask("G", "Other").SubscriptionData)
	require.Nil(t, ask("Nobody", "T").SubscriptionData)
}

// Codes 303 and 321.
func TestTimesAndIndexOfQueuesAreTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	for range 3 {
		c.mustSend("T", 1, "x", props("TAGS", "TagA"))
	}
	rs := c.read("T", 1, 0)
	spans := func(group string) map[int32]protocol.QueueTimeSpan {
		out := map[int32]protocol.QueueTimeSpan{}
		for _, s := range parse[protocol.QueryConsumeTimeSpanBody](t, c.call(protocol.ReqQueryConsumeTimeSpan, ext{"topic": "T", "group": group}, nil)).ConsumeTimeSpanSet {
			out[s.MessageQueue.QueueId] = s
		}
		return out
	}
	s := spans("G")
	require.Equal(t, [3]int64{-1, -1, 0}, [3]int64{s[0].MinTimeStamp, s[0].MaxTimeStamp, s[0].DelayTime}, "an empty queue")
	require.Equal(t, [3]int64{rs[0].StoreTime, rs[2].StoreTime, rs[0].StoreTime}, [3]int64{s[1].MinTimeStamp, s[1].MaxTimeStamp, s[1].ConsumeTimeStamp})
	c.commit("G", "T", 1, 3)
	s = spans("G")
	require.Equal(t, rs[2].StoreTime, s[1].ConsumeTimeStamp)
	require.Zero(t, s[1].DelayTime, "nothing is left")
	require.Equal(t, int32(17), c.call(protocol.ReqQueryConsumeTimeSpan, ext{"topic": "Nothing", "group": "G"}, nil).Code)

	index := func(f ext) *protocol.Command { return c.call(protocol.ReqQueryConsumeQueue, f, nil) }
	body := parse[protocol.QueryConsumeQueueResponse](t, index(ext{"topic": "T", "queueId": 1, "index": 1, "count": 10}))
	require.Equal(t, [2]int64{0, 3}, [2]int64{body.MinQueueIndex, body.MaxQueueIndex})
	require.Len(t, body.QueueData, 2)
	require.Equal(t, protocol.ConsumeQueueData{PhysicOffset: int64(rs[1].Position), PhysicSize: int32(rs[2].Position - rs[1].Position), TagsCode: 2598919},
		protocol.ConsumeQueueData{PhysicOffset: body.QueueData[0].PhysicOffset, PhysicSize: int32(body.QueueData[1].PhysicOffset - body.QueueData[0].PhysicOffset), TagsCode: body.QueueData[0].TagsCode})
	c.beat(heartbeat("c1", consumer("F", subscription("T", "TagB", 1))))
	body = parse[protocol.QueryConsumeQueueResponse](t, index(ext{"topic": "T", "queueId": 1, "index": 0, "count": 1, "consumerGroup": "F"}))
	require.Equal(t, "TagB", body.SubscriptionData.SubString)
	require.False(t, body.QueueData[0].Eval)
	for _, f := range []ext{{"index": -5, "count": 1 << 30}, {"index": 100, "count": 5}, {"index": 0, "count": -1}} {
		f["topic"], f["queueId"] = "T", 1
		require.Equal(t, int32(0), index(f).Code)
	}
	for _, f := range []ext{{"topic": "T", "queueId": 2}, {"topic": "T", "queueId": -1}, {"topic": "Nothing", "queueId": 0}} {
		f["index"], f["count"] = 0, 1
		require.Equal(t, int32(1), index(f).Code)
	}
}

// Code 308.
func TestCorrectionsAreTold(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 2)
	for q := range 2 {
		for range 9 {
			c.mustSend("T", q, "x", "")
		}
	}
	for group, at := range map[string]int64{"A": 3, "B": 5, "C": 8} {
		c.commit(group, "T", 0, at)
	}
	c.commit("B", "T", 1, 2)
	c.commit("C", "T", 1, 1)
	ask := func(f ext) map[int32]int64 {
		f["topic"] = "T"
		return parse[protocol.CorrectionOffsets](t, c.call(protocol.ReqQueryCorrectionOffset, f, nil)).CorrectionOffsets
	}
	require.Equal(t, map[int32]int64{0: 3, 1: 1}, ask(ext{"compareGroup": "B"}))
	require.Equal(t, map[int32]int64{0: math.MaxInt64, 1: 2}, ask(ext{"compareGroup": "A", "filterGroups": "A,C"}), "A is behind B")
	c.requireCommitted("A", "T", 0, 3)
	require.Equal(t, int32(17), c.call(protocol.ReqQueryCorrectionOffset, ext{"compareGroup": "A", "topic": "Nothing"}, nil).Code)
}

// Code 314.
func TestOffsetsAreCloned(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, topic := range []string{"T", "U"} {
		c.makeTopic(topic, 1)
		for range 5 {
			c.mustSend(topic, 0, "x", "")
		}
		c.commit("A", topic, 0, 3)
	}
	clone := func(f ext) *protocol.Command { return c.call(protocol.ReqCloneGroupOffset, f, nil) }
	require.Equal(t, int32(0), clone(ext{"srcGroup": "A", "destGroup": "B", "topic": "T", "offline": true}).Code)
	c.requireCommitted("B", "T", 0, 3)
	require.Equal(t, int32(22), c.committed("B", "U", 0).Code)

	m := r.client(t) // members follow, in topics that they subscribe
	m.join("m1", "C", "T")
	m.commit("C", "T", 0, 5)
	m.commit("C", "U", 0, 5)
	waiting := m.pullLater("C", "T", 0, 5, nil)
	require.Equal(t, int32(0), clone(ext{"srcGroup": "A", "destGroup": "C"}).Code)
	a := wait(t, waiting)
	require.Equal(t, int32(21), a.Code, a.Remark)
	require.Equal(t, int64(3), number(t, a, "nextBeginOffset"))
	c.requireCommitted("C", "U", 0, 5)
	for code, f := range map[int32]ext{
		26: {"srcGroup": "Nobody", "destGroup": "B"}, 17: {"srcGroup": "A", "destGroup": "B", "topic": "Nothing"}, 29: {"srcGroup": "A", "destGroup": "A"},
	} {
		require.Equal(t, code, clone(f).Code, f)
	}
	require.Equal(t, int32(29), clone(ext{"srcGroup": "A", "destGroup": "b a d"}).Code)
}

// Code 353.
func TestAGroupIsForbiddenATopic(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.makeTopic("U", 1)
		c.makeGroup("G", nil)
		ask := func(f ext) bool {
			f["group"], f["topic"] = "G", "T"
			return parse[protocol.GroupForbidden](t, c.call(protocol.ReqUpdateAndGetGroupForbidden, f, nil)).Readable
		}
		require.True(t, ask(ext{}))
		require.Equal(t, int32(19), c.pull("G", "T", 0, 0, nil).Code)
		require.False(t, ask(ext{"readable": false}))
		a := c.pull("G", "T", 0, 0, nil)
		require.Equal(t, int32(16), a.Code)
		require.Contains(t, a.Remark, "forbidden for topic[T]")
		require.Equal(t, int32(19), c.pull("G", "U", 0, 0, nil).Code)
		c.makeGroup("G", func(g *protocol.SubscriptionGroupConfig) { g.RetryMaxTimes = 3 })
		require.False(t, ask(ext{}), "another configuration does not allow it")
		var all protocol.SubscriptionGroupWrapper
		require.NoError(t, protocol.ParseJSON(c.ok(protocol.ReqGetAllSubscriptiongroupConfig, nil, nil).Body, &all))
		require.Equal(t, map[string]map[string]int32{"G": {"T": 4}}, all.ForbiddenTable)
		r.restart()
		c = r.client(t)
		require.False(t, ask(ext{}))
		require.True(t, ask(ext{"readable": true}))
		require.True(t, ask(ext{"readable": true}))
		require.Equal(t, int32(19), c.pull("G", "T", 0, 0, nil).Code)
		require.Equal(t, int32(26), c.call(protocol.ReqUpdateAndGetGroupForbidden, ext{"group": "H", "topic": "T", "readable": false}, nil).Code)
		require.Equal(t, int32(17), c.call(protocol.ReqUpdateAndGetGroupForbidden, ext{"group": "G", "topic": "V", "readable": false}, nil).Code)
	})
}

// What they ask for happens by itself, too.
func TestCleaningUpSucceeds(t *testing.T) {
	c := start(t, rigOptions{}).client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", "")
	for _, code := range []int32{protocol.ReqCleanExpiredConsumequeue, protocol.ReqCleanUnusedTopic, protocol.ReqDeleteExpiredCommitlog} {
		require.Equal(t, int32(0), c.call(code, nil, nil).Code)
	}
	require.Len(t, c.read("T", 0, 0), 1)
}

func TestWhatHasNoEqualIsRefusedWithTheReason(t *testing.T) {
	c := start(t, rigOptions{}).client(t)
	for code, word := range map[int32]string{5001: "timers", 513: "static", 908: "replicas", 902: "container"} {
		a := c.call(code, nil, nil)
		require.Equal(t, int32(3), a.Code, code)
		require.Contains(t, a.Remark, "not supported")
		require.Contains(t, a.Remark, word)
	}
}

// What clients answer is passed on as it is, whatever it is.
func TestRelayedBodiesAreNotTouched(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	big, err := json.Marshal(map[string]string{"jstack": string(make([]byte, 1<<16))})
	require.NoError(t, err)
	r.member(t, "m1", "G", says(string(big)))
	a := c.ok(protocol.ReqGetConsumerRunningInfo, ext{"consumerGroup": "G", "clientId": "m1"}, nil)
	require.Equal(t, strconv.Itoa(len(big)), strconv.Itoa(len(a.Body)))
}

// What clusterList makes hours of, and the longest times, which are those of something that was.
func TestRuntimeInfoTellsTimesThatWere(t *testing.T) {
	before := time.Now()
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", "")
	c.read("T", 0, 0)
	table := parse[protocol.KVTable](t, c.call(protocol.ReqGetBrokerRuntimeInfo, nil, nil)).Table
	number := func(key string) int64 {
		n, err := strconv.ParseInt(table[key], 10, 64)
		require.NoError(t, err)
		return n
	}
	require.GreaterOrEqual(t, number("earliestMessageTimeStamp"), before.UnixMilli())
	most := 2 * time.Since(before).Milliseconds() // buckets double
	for _, key := range []string{"putMessageEntireTimeMax", "getMessageEntireTimeMax", "putLatency999"} {
		require.LessOrEqual(t, number(key), max(most, 1), key)
	}
	require.LessOrEqual(t, number("earliestMessageTimeStamp"), time.Now().UnixMilli())
}
