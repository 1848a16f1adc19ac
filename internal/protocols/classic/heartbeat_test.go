package classic_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Version 1 of the heartbeat.
func TestAHeartbeatMakesAMember(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		a := c.beat(heartbeat("c1@1", consumer("G", subscription("T", "TagA", 7))))
		require.Equal(t, "true", value(a, "IS_SUPPORT_HEART_BEAT_V2"))
		require.Equal(t, "true", value(a, "IS_SUB_CHANGE"))
		require.Equal(t, "G", wait(t, c.notices), "the members are told, itself included")

		g, ok := r.b.Group("G")
		require.True(t, ok, "the group is made")
		require.Equal(t, int32(1), g.RetryQueues)
		retry, ok := r.b.Topic("%RETRY%G")
		require.True(t, ok, "and its retry topic, before the answer")
		require.Equal(t, int32(1), retry.ReadQueues)
		require.Equal(t, int32(6), retry.Perm)

		list := c.ok(protocol.ReqGetConsumerListByGroup, ext{"consumerGroup": "G"}, nil)
		require.JSONEq(t, `{"consumerIdList":["c1@1"]}`, string(list.Body))
		none := c.call(protocol.ReqGetConsumerListByGroup, ext{"consumerGroup": "Nobody"}, nil)
		require.Equal(t, int32(1), none.Code)
		require.Equal(t, "no consumer for this group, Nobody", none.Remark)
		require.Empty(t, none.Body)
	})
}

// Version 2 leaves out subscriptions that the broker has.
func TestAHeartbeatOfVersionTwoKeepsSubscriptions(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.mustSend("T", 0, "a", props("TAGS", "TagA"))
		c.mustSend("T", 0, "b", props("TAGS", "TagB"))
		full := heartbeat("c1", consumer("G", subscription("T", "TagA", 1)))
		full.HeartbeatFingerprint = 4711
		bare := heartbeat("c1", protocol.ConsumerData{GroupName: "G", ConsumeType: protocol.ConsumePassively, MessageModel: protocol.Clustering, SubscriptionDataSet: []protocol.SubscriptionData{}})
		bare.HeartbeatFingerprint, bare.WithoutSub = 4711, true

		require.Equal(t, "true", value(c.beat(bare), "IS_SUB_CHANGE"), "they are not known: all are asked for")
		require.Equal(t, "false", value(c.beat(full), "IS_SUB_CHANGE"))
		for range 3 {
			require.Equal(t, "false", value(c.beat(bare), "IS_SUB_CHANGE"))
		}
		pull := ext{"sysFlag": 0, "subVersion": 1}
		require.Equal(t, []string{"a"}, bodies(records(t, c.pull("G", "T", 0, 0, pull).Body)), "they are kept")
		bare.HeartbeatFingerprint = 4712
		require.Equal(t, "true", value(c.beat(bare), "IS_SUB_CHANGE"), "they have changed")
		full.ConsumerDataSet[0] = consumer("G", subscription("T", "TagB", 2))
		full.HeartbeatFingerprint = 4712
		require.Equal(t, "false", value(c.beat(full), "IS_SUB_CHANGE"))
		require.Equal(t, []string{"b"}, bodies(records(t, c.pull("G", "T", 0, 0, pull).Body)))

		again := r.client(t) // a new connection knows nothing
		require.Equal(t, "true", value(again.beat(bare), "IS_SUB_CHANGE"))
	})
}

// What C++ and old Go clients write is understood.
func TestHeartbeatsAreReadLeniently(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	c.mustSend("T", 0, "x", props("TAGS", "TagA"))
	for i, body := range []string{
		`{"clientID":"cpp","consumerDataSet":[{"consumeFromWhere":4,"consumeType":1,"groupName":"G0","messageModel":1,"subscriptionDataSet":[{"subString":"TagA","subVersion":"12","topic":"T"}],"unitMode":false}],"producerDataSet":[]}` + "\n",
		`{"clientID":"go","producerDataSet":[{"groupName":"P"}],"consumerDataSet":[{"groupName":"G1","consumeType":"CONSUME_PASSIVELY","messageModel":"Clustering","consumeFromWhere":"CONSUME_FROM_FIRST_OFFSET","subscriptionDataSet":[{"classFilterMode":false,"topic":"T","subString":"TagA","tagsSet":["TagA"],"codeSet":["2598919"],"subVersion":12,"expressionType":"TAG"}],"unitMode":false}]}`,
		`{clientID:'odd',consumerDataSet:[{groupName:'G2',subscriptionDataSet:[{topic:'T',subString:'TagA',subVersion:12}]}]}`,
	} {
		client := r.client(t)
		client.ok(protocol.ReqHeartBeat, nil, []byte(body))
		group := fmt.Sprint("G", i)
		require.Len(t, r.b.Clients.Members(group), 1, group)
		a := client.pull(group, "T", 0, 0, ext{"sysFlag": 0, "subVersion": 12})
		require.Equal(t, []string{"x"}, bodies(records(t, a.Body)), group)
	}
	require.Equal(t, "CONSUME_FROM_FIRST_OFFSET", r.b.Clients.Members("G0")[0].Consumer.From)
	require.Equal(t, "CLUSTERING", r.b.Clients.Members("G1")[0].Consumer.Model)
}

func TestBadHeartbeatsAreRefused(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	for _, body := range []string{"", "{", "[]", `{"consumerDataSet":[]}`, `{"clientID":"c","consumerDataSet":7}`, "\xff\xfe"} {
		a := c.call(protocol.ReqHeartBeat, nil, []byte(body))
		require.Equal(t, int32(1), a.Code, body)
		require.NotEmpty(t, a.Remark)
	}
	c.oneway(protocol.ReqHeartBeat, nil, []byte("{"))
	c.join("c1", "G", "T")
	require.NoError(t, c.Err())
}

// One connection may speak for one client after another.
func TestAConnectionThatChangesItsClient(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.join("c1", "G", "T")
	c.join("c2", "G", "T")
	eventually(t, func() bool { return len(r.b.Clients.MemberIDs("G")) == 1 }, "the first one is gone")
	require.Equal(t, []string{"c2"}, r.b.Clients.MemberIDs("G"))
	c.close()
	eventually(t, func() bool { return len(r.b.Clients.MemberIDs("G")) == 0 }, "so is the second one")
}

// C004: a client's version may be any number.
func TestC004OddVersionsAreDescribed(t *testing.T) {
	r := start(t, rigOptions{})
	for i, v := range []int32{-1, 0, 1 << 30} {
		c := r.client(t)
		c.version = v
		group := fmt.Sprint("G", i)
		c.join("c1", group, "T")
		require.Equal(t, int32(0), c.call(protocol.ReqGetConsumerConnectionList, ext{"consumerGroup": group}, nil).Code)
	}
	c := r.client(t)
	c.version, c.encoding = -1, protocol.Binary // two bytes, 0xFFFF
	c.join("c1", "GB", "T")
	require.Equal(t, int32(0), c.call(protocol.ReqGetConsumerConnectionList, ext{"consumerGroup": "GB"}, nil).Code)
}
