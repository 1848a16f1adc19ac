package classic_test

import (
	"encoding/base64"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// popFields are those of a pop as the Java client sends them.
func popFields(group, topic string, change ext) ext {
	f := ext{
		"consumerGroup": group, "topic": topic, "queueId": -1, "maxMsgNums": 32, "invisibleTime": 60_000, "pollTime": 0,
		"bornTime": time.Now().UnixMilli(), "initMode": 0, "exp": "*", "expType": "TAG", "order": false, "bname": "broker-a",
	}
	maps.Copy(f, change)
	return f
}

// popped is a message as a client has it.
type popped struct {
	message.Record
	receipt string
}

// pop pops, and makes the receipts as the Java client does.
func (c *client) pop(group, topic string, change ext) []popped {
	c.t.Helper()
	return poppedOf(c.t, c.call(protocol.ReqPopMessage, popFields(group, topic, change), nil))
}

func poppedOf(t testing.TB, a *protocol.Command) (out []popped) {
	t.Helper()
	if a.Code == protocol.RespPollingTimeout {
		return nil
	}
	require.Equal(t, int32(0), a.Code, a.Remark)
	starts, offsets := map[string]string{}, map[string][]string{}
	for one := range strings.SplitSeq(value(a, "startOffsetInfo"), ";") {
		parts := strings.Split(one, " ")
		require.Len(t, parts, 3)
		require.NotContains(t, starts, parts[0]+"@"+parts[1])
		starts[parts[0]+"@"+parts[1]] = parts[2]
	}
	for one := range strings.SplitSeq(value(a, "msgOffsetInfo"), ";") {
		parts := strings.Split(one, " ")
		require.Len(t, parts, 3)
		offsets[parts[0]+"@"+parts[1]] = strings.Split(parts[2], ",")
	}
	for _, r := range records(t, a.Body) {
		p := popped{Record: r}
		if ck, ok := message.Property(r.Properties, message.PropertyPopReceipt); ok {
			p.receipt = string(ck)
		} else {
			kind := "0"
			if message.IsRetryTopic(string(r.Topic)) && strings.Contains(string(r.Topic), "+") { // its properties have no space for the receipt
				kind = "2"
			}
			key := fmt.Sprint(kind, "@", r.QueueID)
			require.Equal(t, fmt.Sprint(r.QueueOffset), offsets[key][0])
			offsets[key] = offsets[key][1:]
			p.receipt = fmt.Sprintf("%s %s %s %s %s %s %d %d", starts[key], value(a, "popTime"), value(a, "invisibleTime"), value(a, "reviveQid"), kind, "broker-a", r.QueueID, r.QueueOffset)
		}
		out = append(out, p)
	}
	return out
}

func ackFields(group, topic string, p popped) ext {
	return ext{"consumerGroup": group, "topic": topicOf(group, topic, p.receipt), "queueId": p.QueueID, "offset": int64(p.QueueOffset), "extraInfo": p.receipt, "bname": "broker-a"}
}

// topicOf is the topic that the Java client names for a receipt.
func topicOf(group, topic, receipt string) string {
	switch strings.Split(receipt, " ")[4] {
	case "1":
		return message.PopRetryTopic(group, topic)
	case "2":
		return message.PopRetryTopicV2(group, topic)
	}
	return topic
}

func (c *client) ack(group, topic string, p popped) {
	c.t.Helper()
	c.ok(protocol.ReqAckMessage, ackFields(group, topic, p), nil)
}

func bodiesOf(ps []popped) (out []string) {
	for _, p := range ps {
		out = append(out, string(p.Body))
	}
	return out
}

func TestAcknowledgedTogether(t *testing.T) {
	r := start(t, rigOptions{})
	c := r.client(t)
	c.makeTopic("T", 1)
	for i := range 20 {
		c.mustSend("T", 0, fmt.Sprint(i), "")
	}
	p := c.pop("G", "T", nil)[0]
	parts := strings.Split(p.receipt, " ")
	ack := func(group string, bits ...byte) *protocol.Command {
		return c.call(protocol.ReqBatchAckMessage, nil, fmt.Appendf(nil, `{"brokerName":"broker-a","acks":[{"c":%q,"t":"T","r":"0","so":0,"q":0,"rq":0,"pt":%s,"it":%s,"b":%q}]}`,
			group, parts[1], parts[2], base64.StdEncoding.EncodeToString(bits)))
	}
	require.Equal(t, int32(protocol.RespSuccess), ack("G", 0xff, 0x01).Code)
	require.Equal(t, 11, r.b.Gauges().Popped)
	require.Equal(t, int32(protocol.RespSuccess), ack("G", 0xff, 0x03).Code, "some again")
	require.Equal(t, 10, r.b.Gauges().Popped)
	require.Equal(t, int32(protocol.RespNoMessage), ack("G", 0, 0, 0xff).Code, "there are no messages 20 to 23")
	require.Equal(t, 6, r.b.Gauges().Popped, "the others count")
	require.Equal(t, int32(protocol.RespNoMessage), ack("H", 0, 4).Code)
	require.Equal(t, int32(protocol.RespNoMessage), c.call(protocol.ReqBatchAckMessage, nil, []byte(`{"acks":[]}`)).Code)
	require.Equal(t, 6, r.b.Gauges().Popped)
}

func TestNotificationPeekAndPollingInfo(t *testing.T) {
	everyWay(t, rigOptions{}, func(t *testing.T, _ *rig, c *client) {
		c.makeTopic("T", 2)
		who := ext{"consumerGroup": "G", "topic": "T", "queueId": -1, "maxMsgNums": 32, "pollTime": 0, "bornTime": 0}
		require.Equal(t, "false", value(c.ok(protocol.ReqNotification, who, nil), "hasMsg"))
		require.Equal(t, int32(protocol.RespPullNotFound), c.call(protocol.ReqPeekMessage, who, nil).Code)
		who["pollTime"] = 15_000
		notice, pop := c.later(protocol.ReqNotification, who, nil), c.later(protocol.ReqPopMessage, popFields("H", "T", ext{"pollTime": 15_000}), nil)
		eventually(t, func() bool {
			return value(c.ok(protocol.ReqPollingInfo, who, nil), "pollingNum")+value(c.ok(protocol.ReqPollingInfo, ext{"consumerGroup": "H", "topic": "T", "queueId": -1}, nil), "pollingNum") == "11"
		}, "both wait")
		c.mustSend("T", 1, "x", "")
		require.Equal(t, "true", value(wait(t, notice), "hasMsg"))
		require.Equal(t, []string{"x"}, bodiesOf(poppedOf(t, wait(t, pop))))
		for range 2 {
			a := c.ok(protocol.ReqPeekMessage, who, nil)
			require.Equal(t, "x", string(records(t, a.Body)[0].Body))
		}
		require.Equal(t, []string{"x"}, bodiesOf(c.pop("G", "T", nil)))
	})
}

func TestAssignment(t *testing.T) {
	r := start(t, rigOptions{})
	var members []*client
	for _, id := range []string{"a", "b", "c"} {
		c := r.client(t)
		h := heartbeat(id)
		h.ConsumerDataSet = []protocol.ConsumerData{{GroupName: "G", SubscriptionDataSet: []protocol.SubscriptionData{{Topic: "T", SubString: "*"}}}}
		c.beat(h)
		members = append(members, c)
	}
	c := members[0]
	c.makeTopic("T", 7)
	ask := func(id, topic, strategy, model string) string {
		a := c.ok(protocol.ReqQueryAssignment, nil, fmt.Appendf(nil, `{"clientId":%q,"consumerGroup":"G","messageModel":%q,"strategyName":%q,"topic":%q}`, id, model, strategy, topic))
		var body protocol.QueryAssignmentResponse
		require.NoError(t, protocol.ParseJSON(a.Body, &body))
		if body.MessageQueueAssignments == nil {
			return "keep"
		}
		text := ""
		for _, q := range body.MessageQueueAssignments {
			text += fmt.Sprintf("%s%d ", q.Mode[:3], q.MessageQueue.QueueId)
		}
		return text
	}
	require.Equal(t, "PUL0 PUL1 PUL2 ", ask("a", "T", "AVG", "CLUSTERING"))
	require.Equal(t, "PUL5 PUL6 ", ask("c", "T", "AVG", "CLUSTERING"))
	require.Equal(t, "PUL1 PUL4 ", ask("b", "T", "AVG_BY_CIRCLE", "CLUSTERING"))
	require.Equal(t, "PUL0 PUL1 PUL2 PUL3 PUL4 PUL5 PUL6 ", ask("b", "T", "AVG", "BROADCASTING"))
	require.Equal(t, "keep", ask("z", "T", "AVG", "CLUSTERING"))
	require.Equal(t, "keep", ask("a", "T", "MINE", "CLUSTERING"))
	mode := func(topic, group string, share int) *protocol.Command {
		return c.call(protocol.ReqSetMessageRequestMode, nil, fmt.Appendf(nil, `{"consumerGroup":%q,"mode":"POP","popShareQueueNum":%d,"topic":%q}`, group, share, topic))
	}
	require.Equal(t, int32(protocol.RespTopicNotExist), mode("X", "G", 0).Code)
	require.Equal(t, int32(protocol.RespInvalidParameter), mode("T", "no name", 0).Code)
	require.Equal(t, int32(protocol.RespNoPermission), mode("%RETRY%G", "G", 0).Code)
	require.Equal(t, int32(0), mode("T", "G", 0).Code)
	require.Equal(t, "POP-1 ", ask("a", "T", "AVG", "CLUSTERING"))
	require.Equal(t, int32(0), mode("T", "G", 1).Code)
	require.Equal(t, "POP5 POP6 POP0 POP1 POP2 ", ask("c", "T", "AVG", "CLUSTERING"))
	all := c.ok(protocol.ReqGetAllMessageRequestMode, nil, nil)
	require.Contains(t, string(all.Body), `"T":{"G":{"consumerGroup":"G","mode":"POP","popShareQueueNum":1,"topic":"T"}}`)
}

// popRig is a server whose clock stands still until it is set.
func popRig(t *testing.T, change func(*broker.Config)) (r *rig, pass func(time.Duration)) {
	clock := new(settableClock)
	clock.set(1_700_000_000_000)
	r = start(t, rigOptions{shard: func(o *shard.Options) { o.Now = clock.now }, config: change})
	return r, func(by time.Duration) {
		t.Helper()
		clock.set(clock.now() + by.Milliseconds())
		require.NoError(t, r.b.ClockSet(t.Context()))
	}
}
