package classic_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/testing/conformance"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// Each driver runs the scenarios. Connections alternate between the encodings, and the drivers begin with different ones.
func TestScenarios(t *testing.T) {
	for first, driver := range []string{"event loop", "goroutines"} {
		t.Run(driver, func(t *testing.T) {
			conformance.Run(t, classicDoor(rigOptions{noLoop: first == 1}, first))
		})
	}
}

func TestScenariosOnAReplicatedShard(t *testing.T) {
	for name, durability := range map[string]shard.Durability{"sync": shard.Sync, "async": shard.Async} {
		t.Run(name, func(t *testing.T) {
			conformance.RunReplicated(t, classicDoor(rigOptions{leader: true}, int(durability)), durability)
		})
	}
}

// classicDoor serves a broker on loopback. first chooses the encoding of the first connection.
func classicDoor(opts rigOptions, first int) conformance.StartServer {
	return func(t *testing.T, b *broker.Broker) (func(conformance.Peer) conformance.Client, func()) {
		r, turn := &rig{t: t, b: b, opts: opts}, first
		return func(p conformance.Peer) conformance.Client {
			turn++
			return dialClassic(t, r.addr, []protocol.Encoding{protocol.Binary, protocol.JSON}[turn%2], p)
		}, r.serve()
	}
}

// codeOf is what clients expect, written down apart from the door's table: each refusal in a scenario checks its code.
var codeOf = map[refusal.Reason]int32{
	refusal.Internal: 1, refusal.NoMessage: 1, refusal.NoTransaction: 1, refusal.Busy: 2, refusal.MessageIllegal: 13, refusal.Unavailable: 14,
	refusal.NoPermission: 16, refusal.TopicForbidden: 16, refusal.TopicNotFound: 17, refusal.NoOffset: 22, refusal.BadExpression: 23,
	refusal.NotSubscribed: 24, refusal.GroupNotFound: 26, refusal.NoFilter: 27, refusal.InvalidName: 29, refusal.InvalidQueue: 29,
	refusal.InvalidParameter: 29, refusal.BadReceipt: 208, refusal.IllegalOperation: 604,
}

// pullRemarks is the same for the ways in which a pull ends.
var pullRemarks = map[string]struct {
	status pulling.Status
	code   int32
}{
	"FOUND": {pulling.Found, 0}, "OFFSET_OVERFLOW_ONE": {pulling.OffsetOverflowOne, 19}, "NO_MESSAGE_IN_QUEUE": {pulling.NoMessageInQueue, 19},
	"NO_MATCHED_MESSAGE": {pulling.NoMatchedMessage, 20}, "MESSAGE_WAS_REMOVING": {pulling.MessageWasRemoving, 20},
	"OFFSET_OVERFLOW_BADLY": {pulling.OffsetOverflowBadly, 21}, "OFFSET_TOO_SMALL": {pulling.OffsetTooSmall, 21}, "OFFSET_RESET": {pulling.OffsetReset, 21},
}

type codeError struct {
	code   int32
	remark string
}

func (e codeError) Error() string { return e.remark }

func (e codeError) StandsFor(r refusal.Reason) bool {
	overloadedSend := e.code == protocol.RespServiceNotAvailable && strings.HasPrefix(e.remark, "[OVERLOAD]")
	return e.code == codeOf[r] || r == refusal.Busy && overloadedSend
}

// classicClient is a conformance.Client. It also checks what all answers of a kind have on the wire.
type classicClient struct{ *client }

func dialClassic(t *testing.T, addr string, encoding protocol.Encoding, p conformance.Peer) classicClient {
	rc, err := remoting.Dial(t.Context(), addr, remoting.ClientOptions{
		Timeout: 10 * patience,
		OnRequest: func(_ *remoting.Client, cmd *protocol.Command) *protocol.Command {
			switch cmd.Code {
			case protocol.ReqNotifyConsumerIdsChanged:
				p.ConsumersChanged(value(cmd, "consumerGroup"))
			case protocol.ReqCheckTransactionState:
				p.CheckTransaction(&clients.TransactionCheck{
					Broker: value(cmd, "bname"), Half: message.Position(number(t, cmd, "commitLogOffset")), Key: value(cmd, "transactionId"),
					Offset: message.QueueOffset(number(t, cmd, "tranStateTableOffset")), ID: value(cmd, "offsetMsgId"), Record: cmd.Body,
				})
			}
			return nil
		},
	})
	require.NoError(t, err)
	return classicClient{&client{Client: rc, t: t, encoding: encoding, version: 513}}
}

func (c classicClient) Addr() netip.AddrPort { return c.Local() }
func (c classicClient) Disconnect()          { c.close() }

// ask gives the answer, if one comes, and an error unless its code is 0.
func (c classicClient) ask(ctx context.Context, code int32, fields ext, body []byte) (*protocol.Command, error) {
	a, err := c.Call(ctx, c.command(code, fields, body))
	if err != nil {
		return nil, err
	}
	require.Equal(c.t, c.encoding, a.Encoding)
	require.True(c.t, a.IsResponse() && !a.IsOneway())
	if a.Code != 0 {
		return a, codeError{a.Code, a.Remark}
	}
	return a, nil
}

func (c classicClient) tell(ctx context.Context, code int32, fields ext, body []byte) error {
	_, err := c.ask(ctx, code, fields, body)
	return err
}

func (c classicClient) offset(a *protocol.Command, key string) message.QueueOffset {
	return message.QueueOffset(number(c.t, a, key))
}

// ownLimit is the field for a client's limit of attempts, if it has one.
func ownLimit(limit int32) ext {
	if limit < 0 {
		return nil
	}
	return ext{"maxReconsumeTimes": limit}
}

func (c classicClient) Send(ctx context.Context, r *sending.Request) (s sending.Sent, _ error) {
	code := int32(protocol.ReqSendMessage)
	if r.Batch {
		code = protocol.ReqSendBatchMessage
	}
	a, err := c.ask(ctx, code, sendFields(string(r.Topic), int(r.QueueID), string(r.Properties), with(ownLimit(r.MaxReconsume), ext{
		"defaultTopic": string(r.DefaultTopic), "defaultTopicQueueNums": r.DefaultQueues, "sysFlag": r.SysFlag, "flag": r.Flag,
		"bornTimestamp": r.BornTime, "reconsumeTimes": r.Reconsumed, "batch": r.Batch,
	})), r.Body)
	if a != nil {
		require.Equal(c.t, "DefaultRegion", value(a, "MSG_REGION"), "every answer of a send has it")
		require.Equal(c.t, "true", value(a, "TRACE_ON"))
	}
	if err != nil {
		return s, err
	}
	for id := range strings.SplitSeq(value(a, "msgId"), ",") {
		host, at, err := message.ParseOffsetID(id)
		require.NoError(c.t, err)
		require.Equal(c.t, storeHost, host)
		s.Positions = append(s.Positions, at)
	}
	s.Queue, s.Offset = int32(number(c.t, a, "queueId")), c.offset(a, "queueOffset")
	s.Key, s.Handle = []byte(value(a, "transactionId")), []byte(value(a, "recallHandle"))
	return s, nil
}

func (c classicClient) Recall(ctx context.Context, r *timers.RecallRequest) (string, error) {
	a, err := c.ask(ctx, protocol.ReqRecallMessage, ext{"producerGroup": "P", "topic": r.Topic, "recallHandle": r.Handle}, nil)
	if err != nil {
		return "", err
	}
	return value(a, "msgId"), nil
}

func (c classicClient) End(ctx context.Context, r *transactions.EndRequest) error {
	h := halfMessage{position: int64(r.Half), offset: int64(r.Offset), key: "K"}
	decision := map[entry.Decision]int{entry.Commit: commitIt, entry.Rollback: rollItBack}[r.Decision]
	return c.tell(ctx, protocol.ReqEndTransaction, endFields(h, decision, ext{"producerGroup": r.Group, "fromTransactionCheck": r.Answer}), nil)
}

func (c classicClient) Pull(ctx context.Context, r *pulling.Request) (res pulling.Result, _ []message.Record, _ error) {
	code, flags := int32(protocol.ReqPullMessage), 0
	if c.encoding == protocol.Binary { // so that each scenario runs with both codes
		code, flags = protocol.ReqLitePullMessage, flagLite
	}
	for flag, on := range map[int]bool{flagCommit: r.Commit >= 0, flagSuspend: r.Suspend != 0, flagSubscription: r.HasExpression} {
		if on {
			flags |= flag
		}
	}
	a, err := c.ask(ctx, code, pullFields(string(r.Group), string(r.Topic), int(r.QueueID), int64(r.Offset), ext{
		"maxMsgNums": r.Max, "sysFlag": flags, "commitOffset": int64(r.Commit), "suspendTimeoutMillis": r.Suspend.Milliseconds(),
		"subscription": string(r.Expression), "subVersion": r.SubVersion, "expressionType": string(r.ExpressionType),
	}), nil)
	if a == nil {
		return res, nil, err
	}
	want, ok := pullRemarks[a.Remark]
	if !ok {
		require.Error(c.t, err)
		require.Zero(c.t, a.Ext.Len(), "error answers have no fields")
		return res, nil, err
	}
	if want.status == pulling.NoMessageInQueue && r.Offset != 0 {
		want.code = 21
	}
	require.Equal(c.t, want.code, a.Code, a.Remark)
	require.Equal(c.t, "0", value(a, "suggestWhichBrokerId"))
	found := records(c.t, a.Body)
	return pulling.Result{
		Status: want.status, Next: c.offset(a, "nextBeginOffset"), Min: c.offset(a, "minOffset"), Max: c.offset(a, "maxOffset"),
		TopicSysFlag: int32(number(c.t, a, "topicSysFlag")), GroupSysFlag: int32(number(c.t, a, "groupSysFlag")), Count: len(found),
	}, found, nil
}

func (c classicClient) Commit(ctx context.Context, r *pulling.CommitRequest) (pulling.Committed, error) {
	a, err := c.ask(ctx, protocol.ReqUpdateConsumerOffset, ext{
		"consumerGroup": string(r.Group), "topic": string(r.Topic), "queueId": r.QueueID, "commitOffset": int64(r.Offset),
	}, nil)
	switch {
	case err != nil:
		return 0, err
	case strings.Contains(a.Remark, "no heartbeat"):
		return pulling.CommitUnknown, nil
	case strings.Contains(a.Remark, "not stored"):
		return pulling.CommitLate, nil
	}
	return pulling.CommitKnown, nil
}

func (c classicClient) Offset(ctx context.Context, r *broker.OffsetRequest) (message.QueueOffset, error) {
	a, err := c.ask(ctx, protocol.ReqQueryConsumerOffset, ext{
		"consumerGroup": string(r.Group), "topic": string(r.Topic), "queueId": r.QueueID, "setZeroIfNotFound": r.FromYoung,
	}, nil)
	if err != nil {
		return 0, err
	}
	return c.offset(a, "offset"), nil
}

func (c classicClient) SendBack(ctx context.Context, r *retries.Request) error {
	f := backFields(r.Group, r.Position, int(r.DelayLevel), ownLimit(r.MaxReconsume))
	if r.MessageID != "" {
		f["originMsgId"] = r.MessageID
	}
	return c.tell(ctx, protocol.ReqConsumerSendMsgBack, f, nil)
}

func (c classicClient) Receive(ctx context.Context, r *popping.Request) (got broker.Received, _ error) {
	group, topic := string(r.Group), string(r.Topic)
	f := popFields(group, topic, ext{
		"queueId": r.QueueID, "maxMsgNums": r.Max, "invisibleTime": r.Invisible, "pollTime": r.Wait.Milliseconds(),
		"exp": string(r.Expression), "expType": string(r.ExpressionType), "order": r.Order, "attemptId": string(r.Attempt),
	})
	if r.FromEnd {
		f["initMode"] = 1
	}
	a, err := c.ask(ctx, protocol.ReqPopMessage, f, nil)
	switch {
	case a == nil:
		return got, err
	case a.Code == protocol.RespPollingFull && strings.Contains(a.Remark, "max-popped"):
		got.Full = true
		return got, nil
	case err != nil && a.Code != protocol.RespPollingTimeout:
		return got, err
	}
	for _, p := range poppedOf(c.t, a) {
		d := broker.Delivery{Record: p.Record, Attempts: p.ReconsumeTimes, Receipt: popping.Receipt{
			Group: r.Group, Topic: []byte(topicOf(group, topic, p.receipt)), Bits: 1,
		}}
		var revive, kind int
		_, err := fmt.Sscan(p.receipt, new(int64), &d.Receipt.Time, &d.Receipt.Invisible, &revive, &kind, new(string), &d.Receipt.Queue, &d.Receipt.Base)
		require.NoError(c.t, err)
		d.Receipt.Order = revive == 999
		for queue := range strings.SplitSeq(value(a, "orderCountInfo"), ";") {
			if count, ok := strings.CutPrefix(queue, fmt.Sprintf("%d %d ", kind, p.QueueID)); ok {
				d.Attempts += int32(atoi(count))
			}
		}
		got.Messages = append(got.Messages, d)
	}
	return got, nil
}

// batchAckOf is a receipt as a batch has it.
func batchAckOf(r popping.Receipt) protocol.BatchAck {
	a := protocol.BatchAck{
		ConsumerGroup: string(r.Group), Topic: string(r.Topic), QueueId: r.Queue, PopTime: r.Time, InvisibleTime: r.Invisible, Retry: "0",
		StartOffset: int64(r.Base), Bits: binary.LittleEndian.AppendUint64(nil, r.Bits),
	}
	switch {
	case strings.HasPrefix(a.Topic, message.PopRetryTopic(a.ConsumerGroup, "")):
		a.Retry = "1"
	case strings.HasPrefix(a.Topic, message.PopRetryTopicV2(a.ConsumerGroup, "")):
		a.Retry = "2"
	}
	if r.Order {
		a.ReviveQueueId = 999
	}
	return a
}

func receiptFields(r popping.Receipt) ext {
	a := batchAckOf(r)
	text := fmt.Sprintf("%d %d %d %d %s broker-a %d %d", a.StartOffset, r.Time, r.Invisible, a.ReviveQueueId, a.Retry, r.Queue, a.StartOffset)
	return ext{"consumerGroup": a.ConsumerGroup, "topic": a.Topic, "queueId": r.Queue, "offset": a.StartOffset, "extraInfo": text}
}

func (c classicClient) Ack(ctx context.Context, receipts ...popping.Receipt) error {
	if len(receipts) == 1 && receipts[0].Bits == 1 {
		return c.tell(ctx, protocol.ReqAckMessage, receiptFields(receipts[0]), nil)
	}
	body := protocol.BatchAckRequest{BrokerName: "broker-a"}
	for _, r := range receipts {
		body.Acks = append(body.Acks, batchAckOf(r))
	}
	return c.tell(ctx, protocol.ReqBatchAckMessage, nil, protocol.AppendJSON(nil, &body))
}

func (c classicClient) ChangeInvisible(ctx context.Context, r popping.Receipt, d time.Duration) (popping.Receipt, error) {
	a, err := c.ask(ctx, protocol.ReqChangeMessageInvisibletime, with(receiptFields(r), ext{"invisibleTime": d.Milliseconds()}), nil)
	if err == nil {
		r.Time, r.Invisible, r.Order = number(c.t, a, "popTime"), number(c.t, a, "invisibleTime"), number(c.t, a, "reviveQid") == 999
	}
	return r, err
}

func (c classicClient) Heartbeat(ctx context.Context, h *clients.Heartbeat) error {
	data := protocol.HeartbeatData{ClientID: h.ClientID}
	for _, group := range h.Producers {
		data.ProducerDataSet = append(data.ProducerDataSet, protocol.ProducerData{GroupName: group})
	}
	for _, m := range h.Consumers {
		d := protocol.ConsumerData{
			GroupName: m.Group, ConsumeType: protocol.ConsumeType(m.Type), MessageModel: protocol.MessageModel(m.Model),
			ConsumeFromWhere: protocol.ConsumeFromWhere(m.From),
		}
		for _, s := range m.Subscriptions {
			d.SubscriptionDataSet = append(d.SubscriptionDataSet, protocol.SubscriptionData{
				Topic: s.Topic, SubString: s.Expression, SubVersion: s.Version, ExpressionType: s.Type,
			})
		}
		data.ConsumerDataSet = append(data.ConsumerDataSet, d)
	}
	versioned := *c.client
	versioned.version = h.Version
	return classicClient{&versioned}.tell(ctx, protocol.ReqHeartBeat, nil, protocol.AppendJSON(nil, &data))
}

func (c classicClient) Unregister(ctx context.Context, id, producerGroup, consumerGroup string) error {
	return c.tell(ctx, protocol.ReqUnregisterClient, ext{"clientID": id, "producerGroup": producerGroup, "consumerGroup": consumerGroup}, nil)
}

func (c classicClient) Partners(ctx context.Context, group string) ([]string, error) {
	a, err := c.ask(ctx, protocol.ReqGetConsumerListByGroup, ext{"consumerGroup": group}, nil)
	if err != nil {
		return nil, err
	}
	return parse[protocol.ConsumerIdList](c.t, a).ConsumerIdList, nil
}

func lockRequest(group, id string, queues []clients.QueueID) []byte {
	body := protocol.LockBatchRequest{ClientId: id, ConsumerGroup: group, MqSet: []protocol.MessageQueue{}}
	for _, q := range queues {
		body.MqSet = append(body.MqSet, queueOf(q.Topic, q.Queue))
	}
	return protocol.AppendJSON(nil, &body)
}

func (c classicClient) Lock(ctx context.Context, group, id string, queues []clients.QueueID) (held []clients.QueueID, _ error) {
	a, err := c.ask(ctx, protocol.ReqLockBatchMq, nil, lockRequest(group, id, queues))
	if err != nil {
		return nil, err
	}
	for _, q := range parse[protocol.LockBatchResponse](c.t, a).LockOKMQSet {
		require.Equal(c.t, "broker-a", q.BrokerName, "in the form in which it was asked for")
		held = append(held, clients.QueueID{Topic: q.Topic, Queue: q.QueueId})
	}
	return held, nil
}

func (c classicClient) Unlock(ctx context.Context, group, id string, queues []clients.QueueID) error {
	return c.tell(ctx, protocol.ReqUnlockBatchMq, nil, lockRequest(group, id, queues))
}
