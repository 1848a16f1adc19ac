package guards

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// producer is a producer group that needs no approval.
const producer = "metaq-cli"

type header interface{ Encode(*protocol.Ext) }

// headerFunc is a header without a type of its own.
type headerFunc func(*protocol.Ext)

func (f headerFunc) Encode(e *protocol.Ext) { f(e) }

func (c *cell) dial(as credential) (*remoting.Client, error) {
	return remoting.Dial(c.ctx(), c.classic, remoting.ClientOptions{Timeout: patience, TLS: as.encryption, OnRequest: consumeDirectly})
}

// consumeDirectly answers as a consumer that is asked to process a message.
func consumeDirectly(_ *remoting.Client, request *protocol.Command) *protocol.Command {
	answer := request.Reply(protocol.RespSuccess, "")
	answer.Body = []byte(`{"consumeResult":"CR_SUCCESS"}`)
	return answer
}

// call makes a classic request on a new connection.
func (c *cell) call(as credential, code int32, h header, body []byte) (*protocol.Command, error) {
	conn, err := c.dial(as)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return c.callOn(conn, as, code, h, body)
}

func (c *cell) callOn(conn *remoting.Client, as credential, code int32, h header, body []byte) (*protocol.Command, error) {
	request := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	if h != nil {
		h.Encode(&request.Ext)
	}
	if as.keyID != "" {
		(&protocol.Credentials{AccessKey: as.user, SecretKey: secret}).Sign(request)
	} else if as.token != "" {
		(&protocol.Credentials{SecurityToken: as.token}).Sign(request)
	}
	answer, err := conn.Call(c.ctx(), request)
	if err != nil {
		return nil, err
	}
	switch answer.Code {
	case protocol.RespSuccess, protocol.RespPullNotFound, protocol.RespPullRetryImmediately, protocol.RespPollingTimeout, protocol.RespQueryNotFound:
		return answer, nil
	}
	return nil, fmt.Errorf("%s: %s", protocol.RespName(answer.Code), answer.Remark)
}

func bodyOf(answer *protocol.Command, err error) (string, error) {
	if err != nil {
		return "", err
	}
	return string(answer.Body), nil
}

func (c *cell) properties(more ...string) (text []byte) {
	for all := append([]string{message.PropertyUniqueKey, c.name, message.PropertyKeys, c.name}, more...); len(all) > 0; all = all[2:] {
		text = message.AppendProperty(text, all[0], all[1])
	}
	for name, value := range c.claims() {
		text = message.AppendProperty(text, name, value)
	}
	return text
}

// sendHeader is that of a send to queue 0, with the names of fields that the code has.
func sendHeader(code int32, topic string, properties []byte) headerFunc {
	h := protocol.SendMessageRequest{ProducerGroup: []byte(producer), Topic: []byte(topic), BornTimestamp: 1, Batch: code == protocol.ReqSendBatchMessage}
	return func(e *protocol.Ext) {
		if code == protocol.ReqSendMessage || code == protocol.ReqSendReplyMessage {
			h.Encode(e)
			e.SetBytes("properties", properties)
		} else {
			h.EncodeShort(e)
			e.SetBytes("i", properties)
		}
	}
}

func (c *cell) send(as credential, topic string, properties ...string) (*protocol.Command, error) {
	return c.call(as, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, topic, c.properties(properties...)), []byte(c.body()))
}

// pull reads a queue from an offset.
func (c *cell) pull(as credential, code int32, topic string, queue int32, offset int64, body []byte) (string, error) {
	const suspend, hasSubscription = 2, 4
	return bodyOf(c.call(as, code, &protocol.PullMessageRequest{
		ConsumerGroup: []byte(c.name), Topic: []byte(topic), QueueId: queue, QueueOffset: offset, MaxMsgNums: 2, SysFlag: suspend | hasSubscription,
		SuspendTimeoutMillis: c.wait.Milliseconds(), Subscription: []byte("*"), ExpressionType: []byte("TAG"),
	}, body))
}

func (c *cell) pop(as credential) (*protocol.Command, error) {
	return c.call(as, protocol.ReqPopMessage, &protocol.PopMessageRequest{
		ConsumerGroup: []byte(c.name), Topic: []byte(c.name), QueueId: -1, MaxMsgNums: 1, InvisibleTime: invisible.Milliseconds(),
		PollTime: c.wait.Milliseconds(), BornTime: now(),
	}, nil)
}

// popped leases the cell's message.
func popped(c *cell) {
	plain(c)
	answer, err := c.pop(root)
	c.must("", err)
	if err == nil {
		c.handle = fmt.Sprintf("0 %s %d %s 0 %s 0 0", answer.Ext.Text("popTime"), invisible.Milliseconds(), answer.Ext.Text("reviveQid"), shard)
	}
}

func (c *cell) sendBack(as credential, level int32) (string, error) {
	return bodyOf(c.call(as, protocol.ReqConsumerSendMsgBack, &protocol.ConsumerSendMsgBackRequest{Offset: c.stored.Position, Group: c.name, DelayLevel: level}, nil))
}

func (c *cell) commit(as credential) (string, error) {
	return bodyOf(c.call(as, protocol.ReqUpdateConsumerOffset, &protocol.UpdateConsumerOffsetRequest{
		ConsumerGroup: []byte(c.name), Topic: []byte(c.name), HasQueueId: true, CommitOffset: 1, HasCommitOffset: true,
	}, nil))
}

// branch makes an XA request. work says that it has the cell's message.
func (c *cell) branch(as credential, code int32, work bool) (string, error) {
	var body []byte
	if work {
		body = (&protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte(c.name), Properties: c.properties(), Body: []byte(c.body())}}}).Append(nil)
	}
	if work && code == protocol.ReqXaCommit {
		return bodyOf(c.call(as, code, protocol.OnePhaseHeader{XID: c.xid(), Producer: producer}, body))
	}
	return bodyOf(c.call(as, code, headerFunc(func(e *protocol.Ext) { e.Set(protocol.FieldXID, c.xid()) }), body))
}

// prepared stores a branch: the user's own if the user may, because the branch is unknown to all others.
func prepared(c *cell) {
	if _, err := c.branch(c.as, protocol.ReqXaPrepare, true); err != nil {
		c.must(c.branch(root, protocol.ReqXaPrepare, true))
	}
}

func isPrepared(c *cell) bool { return c.lists("/branches?limit=1000", `"`+c.xid()+`"`) }

// online connects a member of the group, which has the cell's name as its ID.
func online(c *cell) {
	plain(c)
	conn, err := c.dial(root)
	c.must("", err)
	if err != nil {
		return
	}
	c.t.Cleanup(func() { conn.Close() })
	heartbeat := fmt.Sprintf(`{"clientID":%[1]q,"consumerDataSet":[{"groupName":%[1]q,"consumeType":"CONSUME_PASSIVELY","messageModel":"CLUSTERING",`+
		`"subscriptionDataSet":[{"topic":%[1]q,"subString":"*","expressionType":"TAG"}]}]}`, c.name)
	c.must(bodyOf(c.callOn(conn, root, protocol.ReqHeartBeat, nil, []byte(heartbeat))))
}

func classicEntry(code int32) string { return "classic " + (&protocol.Command{Code: code}).Name() }

// classic is a way that makes one request.
func classic(code int32, traits trait, needs right, prepare func(*cell), h func(*cell) header) *way {
	return &way{entry: classicEntry(code), traits: traits, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		return bodyOf(c.call(c.as, code, h(c), nil))
	}}
}

func classicSend(code int32, traits trait, properties ...string) *way {
	return &way{entry: classicEntry(code), traits: stores | traits, needs: publish, prepare: nothing, act: func(c *cell) (string, error) {
		body := []byte(c.body())
		if code == protocol.ReqSendBatchMessage {
			body = message.AppendBatchMember(nil, 0, body, c.properties())
		}
		return bodyOf(c.call(c.as, code, sendHeader(code, c.name, c.properties(properties...)), body))
	}}
}

// intoLite names the cell's lite topic in a message for another topic, which no guard protects.
func intoLite(code int32) *way {
	return &way{entry: classicEntry(code), variant: "into a lite topic of another topic", traits: stores, needs: publish, prepare: nothing, effect: isInLite,
		act: func(c *cell) (string, error) {
			return bodyOf(c.call(c.as, code, sendHeader(code, carrier, c.properties(message.PropertyMultiDispatch, c.lite())), []byte(c.body())))
		}}
}

// isInLite pulls at both offsets that the message may have, because a pull of a lite topic ends at the last checkpoint.
func isInLite(c *cell) bool {
	for offset := range int64(2) {
		c.answer, _ = c.pullAs(root, message.LightPrefix+"auditor", c.lite(), offset) // the lite topic may not exist
		if isShown(c) {
			return true
		}
	}
	return false
}

// pullAs is a pull of a group other than the cell's.
func (c *cell) pullAs(as credential, group, topic string, offset int64) (string, error) {
	other := *c
	other.name = group
	return other.pull(as, protocol.ReqPullMessage, topic, 0, offset, nil)
}

// classicPull reads the cell's message where it is stored.
func classicPull(code int32, variant string, traits trait, needs right, prepare func(*cell)) *way {
	return &way{entry: classicEntry(code), variant: variant, traits: delivers | namesGroup | traits, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		if c.wait > 0 {
			return c.pull(c.as, code, c.name, 0, 0, nil)
		}
		return c.pull(c.as, code, c.stored.Topic, c.stored.Queue, c.stored.Offset, nil)
	}}
}

func byBranch(code int32, variant string, traits trait, prepare func(*cell), effect func(*cell) bool) *way {
	return &way{entry: classicEntry(code), variant: variant, traits: traits, needs: publish, prepare: prepare, effect: effect, act: func(c *cell) (string, error) {
		return c.branch(c.as, code, traits&stores != 0)
	}}
}

func classicStores() []*way {
	return []*way{
		classicSend(protocol.ReqSendMessage, followsRoute),
		classicSend(protocol.ReqSendMessageV2, followsRoute),
		classicSend(protocol.ReqSendBatchMessage, followsRoute),
		classicSend(protocol.ReqSendMessageV2, followsRoute, message.PropertyTimerDelaySec, "3600").with("delayed", isDelayed),
		classicSend(protocol.ReqSendMessageV2, followsRoute, message.PropertyHalf, "true", message.PropertyProducerGroup, producer).with("in a transaction", isHalf),
		classicSend(protocol.ReqSendReplyMessage, 0),
		classicSend(protocol.ReqSendReplyMessageV2, 0),
		intoLite(protocol.ReqSendMessageV2),
		intoLite(protocol.ReqSendReplyMessageV2),
		{entry: classicEntry(protocol.ReqSendMessage), variant: "to a lite topic", traits: stores, needs: publish, effect: isInLite,
			prepare: func(c *cell) { // makes the lite topic
				c.must(bodyOf(c.call(root, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, carrier, message.AppendProperty(nil, message.PropertyMultiDispatch, c.lite())), []byte("first"))))
			},
			act: func(c *cell) (string, error) { return bodyOf(c.send(c.as, c.lite())) }},
		byBranch(protocol.ReqXaPrepare, "", stores, nothing, isPrepared),
		byBranch(protocol.ReqXaCommit, "in one phase", stores, nothing, nil),
	}
}

func classicReads() []*way {
	byPosition := func(c *cell) header { return &protocol.ViewMessageRequest{Topic: carrier, Offset: c.stored.Position} }
	byKey := func(c *cell) header {
		return &protocol.QueryMessageRequest{Topic: c.stored.Topic, Key: c.name, MaxNum: 8, EndTimestamp: math.MaxInt64}
	}
	return []*way{
		classicPull(protocol.ReqPullMessage, "", waits, subscribe, plain),
		classicPull(protocol.ReqLitePullMessage, "", waits, subscribe, plain),
		classicPull(protocol.ReqPullMessage, "of delayed messages", 0, readWaiting, delayed),
		classicPull(protocol.ReqPullMessage, "of half messages", 0, readWaiting, half),
		classicPull(protocol.ReqPullMessage, "of dead letters", ofGroup, subscribe, dead),
		classicPull(protocol.ReqPullMessage, "of a lite topic", 0, subscribe, func(c *cell) {
			inLite(c)
			c.stored.Topic = c.lite()
		}),
		{entry: classicEntry(protocol.ReqPullQueues), traits: delivers | namesGroup, needs: subscribe, prepare: plain, act: func(c *cell) (string, error) {
			return c.pull(c.as, protocol.ReqPullQueues, c.name, 0, 0, (&protocol.QueuePull{Max: 1}).Append(nil))
		}},
		{entry: classicEntry(protocol.ReqPopMessage), traits: delivers | namesGroup | waits, needs: subscribe, prepare: plain,
			act: func(c *cell) (string, error) { return bodyOf(c.pop(c.as)) }},
		{entry: classicEntry(protocol.ReqPullMessage), variant: "as the group of tools", traits: shows, needs: subscribe, prepare: plain,
			act: func(c *cell) (string, error) { return c.pullAs(c.as, "TOOLS_CONSUMER", c.name, 0) }},
		classic(protocol.ReqPeekMessage, delivers|namesGroup|peeks, subscribe, plain, func(c *cell) header {
			return &protocol.PeekMessageRequest{Topic: []byte(c.name), ConsumerGroup: []byte(c.name), QueueId: -1, MaxMsgNums: 1}
		}),
		classic(protocol.ReqViewMessageById, shows, look, plain, byPosition),
		classic(protocol.ReqViewMessageById, shows, look, delayed, byPosition).with("delayed", nil),
		classic(protocol.ReqViewMessageById, shows, look, half, byPosition).with("in a transaction", nil),
		classic(protocol.ReqViewMessageById, shows|namesGroup|ofGroup, look, dead, byPosition).with("a dead letter", nil),
		classic(protocol.ReqQueryMessage, shows, look, plain, byKey),
		classic(protocol.ReqQueryMessage, shows|namesGroup, readWaiting, delayed, byKey).with("of delayed messages", nil),
		{entry: classicEntry(protocol.ReqCallApi), traits: shows, needs: look, prepare: plain, act: func(c *cell) (string, error) {
			client := c.api(c.as)
			client.Classic = true
			return c.request(client, http.MethodGet, "/topics/{topic}/search?text=content", nil)
		}},
	}
}

func classicSettles() []*way {
	const consumer, commitType = settles | namesGroup, 8
	return []*way{
		classic(protocol.ReqEndTransaction, settles, publish, half, func(c *cell) header {
			return &protocol.EndTransactionRequest{ProducerGroup: producer, TranStateTableOffset: c.stored.Offset, CommitLogOffset: c.stored.Position, CommitOrRollback: commitType}
		}).with("", isStored),
		classic(protocol.ReqRecallMessage, settles, publish, delayed, func(c *cell) header {
			return &protocol.RecallMessageRequest{Topic: c.name, RecallHandle: c.handle}
		}).with("", isRecalled),
		byBranch(protocol.ReqXaCommit, "of a prepared branch", settles, prepared, isStored),
		byBranch(protocol.ReqXaRollback, "", settles, prepared, func(c *cell) bool { return !isPrepared(c) }),
		classic(protocol.ReqAckMessage, consumer, subscribe, popped, func(c *cell) header {
			return &protocol.AckMessageRequest{ConsumerGroup: []byte(c.name), Topic: []byte(c.name), ExtraInfo: []byte(c.handle)}
		}),
		classic(protocol.ReqChangeMessageInvisibletime, consumer, subscribe, popped, func(c *cell) header {
			return &protocol.ChangeInvisibleTimeRequest{ConsumerGroup: []byte(c.name), Topic: []byte(c.name), ExtraInfo: []byte(c.handle), InvisibleTime: invisible.Milliseconds()}
		}),
		{entry: classicEntry(protocol.ReqBatchAckMessage), traits: consumer, needs: subscribe, prepare: popped, act: func(c *cell) (string, error) {
			ack := protocol.BatchAck{Bits: []byte{1}, ConsumerGroup: c.name, Topic: c.name, Retry: "0"}
			_, err := fmt.Sscanf(c.handle, "0 %d %d %d", &ack.PopTime, &ack.InvisibleTime, &ack.ReviveQueueId)
			c.must("", err)
			body, err := json.Marshal(protocol.BatchAckRequest{BrokerName: shard, Acks: []protocol.BatchAck{ack}})
			c.must("", err)
			return bodyOf(c.call(c.as, protocol.ReqBatchAckMessage, nil, body))
		}},
		{entry: classicEntry(protocol.ReqConsumerSendMsgBack), traits: consumer, needs: subscribe, prepare: plain,
			act: func(c *cell) (string, error) { return c.sendBack(c.as, 0) }},
		{entry: classicEntry(protocol.ReqSendMessage), variant: "as a report", traits: consumer | reports, needs: subscribe, prepare: plain,
			act: func(c *cell) (string, error) {
				return bodyOf(c.send(c.as, message.RetryTopic(c.name), failure.PropertyID, c.name))
			}},
		classic(protocol.ReqChangeMessageInvisibletime, consumer, subscribe, popped, func(c *cell) header {
			return protocol.Reported{Report: protocol.Report{After: failure.GiveUp}, Header: &protocol.ChangeInvisibleTimeRequest{
				ConsumerGroup: []byte(c.name), Topic: []byte(c.name), ExtraInfo: []byte(c.handle),
			}}
		}).with("with a report", nil),
		{entry: classicEntry(protocol.ReqUpdateConsumerOffset), traits: consumer, needs: subscribe, prepare: plain,
			act: func(c *cell) (string, error) { return c.commit(c.as) }},
	}
}

func classicMoves() []*way {
	const group = moves | namesGroup
	return []*way{
		classic(protocol.ReqInvokeBrokerToResetOffset, group, update, consumed, func(c *cell) header {
			return &protocol.ResetOffsetRequest{Topic: c.name, Group: c.name, QueueId: -1, Offset: -1, Timestamp: 1, IsForce: true}
		}),
		classic(protocol.ReqCloneGroupOffset, group, update, consumed, func(c *cell) header {
			return &protocol.CloneGroupOffsetRequest{SrcGroup: c.name, DestGroup: carrier, Topic: c.name, Offline: true}
		}),
		classic(protocol.ReqDeleteOffsets, group, update, consumed, func(c *cell) header { return &protocol.DeleteOffsetsRequest{Group: c.name, Topic: c.name} }),
		classic(protocol.ReqResendDeadLetter, group|ofGroup, redeliver, dead, func(c *cell) header {
			return &protocol.ResendDeadLetterRequest{Group: c.name, Offset: c.stored.Position}
		}),
		classic(protocol.ReqConsumeMessageDirectly, group, redeliver, online, func(c *cell) header {
			return &protocol.ConsumeMessageDirectlyRequest{ConsumerGroup: c.name, ClientId: c.name, MsgId: c.stored.OffsetID}
		}),
		classic(protocol.ReqResumeCheckHalfMessage, moves|ofCluster, operate, half, func(c *cell) header {
			return &protocol.ResumeCheckHalfMessageRequest{MsgId: c.stored.OffsetID}
		}).with("", answers(message.TopicTransactionStale)),
	}
}
