package classic_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// withMessages is a broker with topic T, which has three messages in one queue, and group G.
func withMessages(t *testing.T, o rigOptions, test func(t *testing.T, r *rig, c *client)) {
	everyWay(t, o, func(t *testing.T, r *rig, c *client) {
		c.makeTopic("T", 1)
		c.makeGroup("G", nil)
		for i := range 3 {
			c.mustSend("T", 0, fmt.Sprint(i), "")
		}
		test(t, r, c)
	})
}

func requireCode(t *testing.T, a *protocol.Command, code int32, remark string) {
	t.Helper()
	require.Equal(t, code, a.Code, a.Remark)
	require.Contains(t, a.Remark, remark)
}

func TestOnewayRequestsCountAndAreNotAnswered(t *testing.T) {
	withMessages(t, rigOptions{config: quickLevels}, func(t *testing.T, r *rig, c *client) {
		c.oneway(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0, "commitOffset": 2}, nil)
		eventually(t, func() bool { return value(c.committed("G", "T", 0), "offset") == "2" }, "a commit")

		c.oneway(protocol.ReqConsumerSendMsgBack, backFields("G", c.await("T", 0, 0).Position, 1, nil), nil)
		c.await("%RETRY%G", 0, 0)

		require.Len(t, c.lock("G", "c1", "T", 0), 1)
		c.oneway(protocol.ReqUnlockBatchMq, nil, lockBody("G", "c1", "T", 0))
		eventually(t, func() bool { return len(c.lock("G", "c2", "T", 0)) == 1 }, "an unlock")

		h := c.half("T", 0, "half", "K")
		c.oneway(protocol.ReqEndTransaction, endFields(halfMessage{position: 7}, commitIt, nil), nil)
		c.oneway(protocol.ReqEndTransaction, endFields(h, 0, nil), nil)
		c.oneway(protocol.ReqEndTransaction, endFields(h, commitIt, nil), nil)
		require.Equal(t, "half", string(c.await("T", 0, 3).Body))

		c.makeWith("Once", 1, "+dedup=unique-key")
		c.mustSend("Once", 0, "x", props("UNIQ_KEY", "K"))
		c.oneway(protocol.ReqSendMessage, sendFields("Once", 0, props("UNIQ_KEY", "K"), nil), nil)
		eventually(t, func() bool { return r.b.Shard().Stats.Duplicates.Load() == 1 }, "a duplicate is left out")
		require.NoError(t, c.Err(), "an answer that nobody waits for ends the connection of this client")
	})
}

func TestMissingAndMalformedFieldsAreRefused(t *testing.T) {
	withMessages(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		for _, only := range []string{"queueId", "commitOffset"} {
			requireCode(t, c.call(protocol.ReqUpdateConsumerOffset, ext{"consumerGroup": "G", "topic": "T", only: 0}, nil), 29, "must be given")
		}
		require.Empty(t, r.b.Admin(tester).Offsets())
		requireCode(t, c.call(protocol.ReqConsumerSendMsgBack, ext{"group": "G"}, nil), 1, "")
		requireCode(t, c.call(protocol.ReqUnregisterClient, nil, nil), 1, "clientID")
		h := c.half("T", 0, "x", "K")
		requireCode(t, c.end(h, commitIt, ext{"commitLogOffset": "x"}), 1, "commitLogOffset")
		requireCode(t, c.end(h, 4, nil), 1, "neither 8 (commit) nor 12 (rollback) nor 0 (unknown)")
		require.Equal(t, 1, r.b.Gauges().Transactions)
	})
}

func TestFieldsOfConsumersThatDoNotCount(t *testing.T) {
	withMessages(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		a := c.ok(protocol.ReqQueryConsumerOffset, ext{"consumerGroup": "G", "topic": "T", "queueId": 0}, nil)
		require.Equal(t, "0", value(a, "offset"), "setZeroIfNotFound is on unless it is there")
		require.Len(t, records(t, c.pull("G", "T", 0, 0, ext{"maxMsgBytes": 1}).Body), 3, "the client's own limit of bytes")
		c.commit("G", "T", 0, 1)
		c.pull("G", "T", 0, 0, ext{"commitOffset": 2})
		c.pull("G", "T", 0, 0, ext{"sysFlag": flagSubscription | flagCommit, "commitOffset": -1})
		c.requireCommitted("G", "T", 0, 1)
		for _, f := range []ext{{"suspendTimeoutMillis": 100_000}, {"sysFlag": flagSubscription | flagSuspend, "suspendTimeoutMillis": 0}} {
			requirePulled(t, c.pull("G", "T", 0, 3, f), 19, "OFFSET_OVERFLOW_ONE", 3, 0, 3)
		}
	})
}

// The group's limit is 16.
func TestAClientsLimitOfAttemptsCountsByItsVersion(t *testing.T) {
	for name, test := range map[string]struct {
		version      int32
		tried, limit int
		to           string
	}{
		"too old to have one":         {120, 3, 0, "%RETRY%G"},
		"a version that does not fit": {-1, 3, 1, "%DLQ%G"},
		"no opinion":                  {513, 3, -1, "%RETRY%G"},
		"no opinion, too many":        {513, 17, -1, "%DLQ%G"},
	} {
		t.Run(name, func(t *testing.T) {
			c := start(t, rigOptions{config: quickLevels}).client(t)
			c.version = test.version
			f := ext{"reconsumeTimes": test.tried, "maxReconsumeTimes": test.limit}
			c.ok(protocol.ReqSendMessage, sendFields("T", 0, "", f), []byte("back"))
			c.ok(protocol.ReqConsumerSendMsgBack, backFields("G", c.await("T", 0, 0).Position, 0, f), nil)
			require.Equal(t, "back", string(c.await(test.to, 0, 0).Body))
			c.ok(protocol.ReqSendMessage, sendFields("%RETRY%G", 0, "", f), []byte("itself"))
			require.Equal(t, "itself", string(c.await(test.to, 0, 1).Body))
		})
	}
}

func TestTheTextOfAReceiptIsChecked(t *testing.T) {
	withMessages(t, rigOptions{}, func(t *testing.T, r *rig, c *client) {
		p := c.pop("G", "T", nil)[0]
		changed := func(i int, v string) string {
			return strings.Join(slices.Replace(strings.Split(p.receipt, " "), i, i+1, v), " ")
		}
		for text, want := range map[string]codeError{
			"x": {1, "eight parts"}, changed(1, "-5"): {1, "not a number"}, changed(4, "7"): {1, "kind of topic"},
			changed(5, "broker-z"): {208, "broker-z"}, changed(7, "1"): {208, "is for message 1"},
		} {
			for _, code := range []int32{protocol.ReqAckMessage, protocol.ReqChangeMessageInvisibletime} {
				requireCode(t, c.call(code, with(ackFields("G", "T", p), ext{"extraInfo": text, "invisibleTime": 1000}), nil), want.code, want.remark)
			}
		}
		require.Equal(t, 3, r.b.Gauges().Popped)
		c.ack("G", "T", p)
	})
}

func TestANotificationWaitsLikeAPop(t *testing.T) {
	withMessages(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.join("me", "G", "T")
		who := ext{"consumerGroup": "G", "topic": "T", "queueId": -1, "order": true, "pollTime": 60_000, "bornTime": 0}
		notice := func() <-chan *protocol.Command {
			answer := c.later(protocol.ReqNotification, who, nil)
			eventually(t, func() bool { return value(c.ok(protocol.ReqPollingInfo, who, nil), "pollingNum") == "1" }, "it waits")
			return answer
		}
		a := c.ok(protocol.ReqPopMessage, popFields("G", "T", ext{"order": true, "maxMsgNums": 1}), nil)
		require.Equal(t, "0 0 0", value(a, "orderCountInfo"))
		waits := notice()
		c.ack("G", "T", poppedOf(t, a)[0])
		require.Equal(t, "true", value(wait(t, waits), "hasMsg"), "the queue is free")
		require.Len(t, c.pop("G", "T", ext{"order": true}), 2)
		waits = notice()
		c.ok(protocol.ReqUnregisterClient, ext{"clientID": "me", "consumerGroup": "G"}, nil)
		require.Equal(t, "false", value(wait(t, waits), "hasMsg"), "the client has left")
	})
}

func TestAClientHasItsSubscriptionChecked(t *testing.T) {
	c := start(t, rigOptions{}).client(t)
	requireCode(t, c.check(subscription("T", "TagA", 1)), 0, "")
	requireCode(t, c.check(bySQL("T", "color = 'red' AND price > 3", 1)), 0, "")
	requireCode(t, c.check(bySQL("T", "a BETWEEN AND", 1)), 23, "line 1, column 11: unexpected AND")
	requireCode(t, c.check(bySQL("T", "", 1)), 23, "the expression is empty")
	other := protocol.SubscriptionData{Topic: "T", SubString: "a > 1", ExpressionType: "XPATH"}
	requireCode(t, c.check(other), 1, "does not support consumer to filter message by XPATH")
}

func TestAnswersToToolsAboutGroups(t *testing.T) {
	withMessages(t, rigOptions{config: func(c *broker.Config) { c.MaxSubscriptions = 1 }}, func(t *testing.T, r *rig, c *client) {
		reset := func(group string) *protocol.Command {
			return c.call(protocol.ReqInvokeBrokerToResetOffset, resetFields(group, "T", 0, 2, 0), nil)
		}
		require.Equal(t, `{"offsetTable":{{"brokerName":"broker-a","queueId":0,"topic":"T"}:2}}`, string(reset("G").Body))
		requireCode(t, reset("G@c1"), 29, "broadcast.progress")
		requireCode(t, reset("H@c1"), 26, "")
		c.makeGroup("H", nil)
		requireCode(t, reset("H"), 1, "max-subscriptions")
		requireCode(t, c.call(protocol.ReqCloneGroupOffset, ext{"srcGroup": "G", "destGroup": "H", "topic": "T", "offline": true}, nil), 1, "max-subscriptions")
		long := protocol.NewSubscriptionGroupConfig(strings.Repeat("g", 121))
		requireCode(t, c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, nil, protocol.AppendJSON(nil, &long)), 29, "120")

		c.ok(protocol.ReqSetMessageRequestMode, nil, []byte(`{"consumerGroup":"G","mode":"PULL","popShareQueueNum":0,"topic":"T"}`))
		require.Contains(t, string(c.ok(protocol.ReqGetAllMessageRequestMode, nil, nil).Body), `"mode":"PULL"`)

		c.join("c1", "G", "T")
		r.client(t).join("c2", "G", "U")
		conflicts := parse[protocol.ConsumerConnection](t, c.call(protocol.ReqGetConsumerConnectionList, ext{"consumerGroup": "G"}, nil)).Conflicts
		require.Len(t, conflicts, 1)
		require.Contains(t, conflicts[0], "c1: T (*); c2: U (*)")
	})
}

func TestAnswersToToolsAboutTopics(t *testing.T) {
	r, pass := popRig(t, func(c *broker.Config) { c.RetentionPeriod = 2 * time.Millisecond })
	c := r.client(t)
	c.makeWith("T", 4, "+dedup=unique-key")
	require.JSONEq(t, `{"attributes":{"dedup":"unique-key"},"order":false,"perm":6,"readQueueNums":4,"topicFilterType":"SINGLE_TAG","topicName":"T","topicSysFlag":0,"writeQueueNums":4}`, c.topicConfig("T"))
	c.makeWith("Brief", 1, "+retention.time=1h")
	c.mustSend("Brief", 0, "x", "")
	pass(2 * time.Hour)
	eventually(t, func() bool { return c.low("Brief", 0) == 1 }, "the smallest offset follows retention")
}
