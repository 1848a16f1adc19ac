package classic

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

// peer sends the broker's own requests to a client. It implements broker.Peer.
type peer struct {
	s               *remoting.Session
	largeProperties *atomic.Bool
}

// readable returns a record in a form that the client reads.
func (p peer) readable(record []byte) []byte {
	if p.largeProperties.Load() {
		return record
	}
	return overflow.Strip(record, 0)
}

// ConsumersChanged implements broker.Peer: NOTIFY_CONSUMER_IDS_CHANGED (40).
func (p peer) ConsumersChanged(group string) {
	n := &protocol.Command{Code: protocol.ReqNotifyConsumerIdsChanged, Version: protocol.ServerVersion}
	n.Ext.Set("consumerGroup", group)
	p.s.Notify(n)
}

// CheckTransaction implements broker.Peer: CHECK_TRANSACTION_STATE (39).
func (p peer) CheckTransaction(c *clients.TransactionCheck) {
	n := &protocol.Command{Code: protocol.ReqCheckTransactionState, Version: protocol.ServerVersion, Body: p.readable(c.Record)}
	h := protocol.CheckTransactionStateRequest{
		Topic: message.TopicHalf, TranStateTableOffset: int64(c.Offset), CommitLogOffset: int64(c.Half), MsgId: c.Key, TransactionId: c.Key,
		OffsetMsgId: c.ID, Bname: c.Broker,
	}
	h.Encode(&n.Ext)
	p.s.Notify(n)
}

// Addr implements broker.Peer.
func (p peer) Addr() netip.AddrPort { return p.s.Remote() }

// ask sends a request to a client and gives its answer.
func (p peer) ask(ctx context.Context, code int32, h interface{ Encode(*protocol.Ext) }, body []byte) (clients.Told, error) {
	c := &protocol.Command{Code: code, Version: protocol.ServerVersion, Body: body}
	h.Encode(&c.Ext)
	a, err := p.s.Request(ctx, c)
	if err != nil {
		return clients.Told{}, err
	}
	return clients.Told{Code: a.Code, Remark: a.Remark, Body: a.Body}, nil
}

// RunningInfo implements broker.Peer: GET_CONSUMER_RUNNING_INFO (307).
func (p peer) RunningInfo(ctx context.Context, group, clientID string, stacks bool) (clients.Told, error) {
	h := &protocol.GetConsumerRunningInfoRequest{ConsumerGroup: group, ClientId: clientID, JstackEnable: stacks}
	return p.ask(ctx, protocol.ReqGetConsumerRunningInfo, h, nil)
}

// ConsumeNow implements broker.Peer: CONSUME_MESSAGE_DIRECTLY (309).
func (p peer) ConsumeNow(ctx context.Context, m *clients.DirectMessage) (clients.Told, error) {
	return p.ask(ctx, protocol.ReqConsumeMessageDirectly, &protocol.ConsumeMessageDirectlyRequest{
		ConsumerGroup: m.Group, ClientId: m.ClientID, MsgId: m.ID, BrokerName: m.Broker, Topic: m.Topic,
		TopicSysFlag: m.TopicSysFlag, HasTopicSysFlag: true, GroupSysFlag: m.GroupSysFlag, HasGroupSysFlag: true,
	}, p.readable(m.Record))
}

// ConsumerOffsets implements broker.Peer: GET_CONSUMER_STATUS_FROM_CLIENT (221).
func (p peer) ConsumerOffsets(ctx context.Context, group, topic string) (map[int32]message.QueueOffset, error) {
	told, err := p.ask(ctx, protocol.ReqGetConsumerStatusFromClient, &protocol.GetConsumerStatusRequest{Topic: topic, Group: group}, nil)
	if err != nil {
		return nil, err
	}
	var body protocol.GetConsumerStatusBody
	if told.Code != protocol.RespSuccess {
		return nil, fmt.Errorf("it answered code %d: %s", told.Code, told.Remark)
	}
	if err := protocol.ParseJSON(told.Body, &body); err != nil {
		return nil, errors.Join(errors.New("its answer cannot be read"), err)
	}
	out := map[int32]message.QueueOffset{}
	for q, at := range body.MessageQueueTable {
		if q.Topic == topic {
			out[q.QueueId] = message.QueueOffset(at)
		}
	}
	return out, nil
}

// OffsetsReset implements broker.Peer: RESET_CONSUMER_CLIENT_OFFSET (220).
func (p peer) OffsetsReset(r *clients.ClientReset) {
	c := &protocol.Command{Code: protocol.ReqResetConsumerClientOffset, Version: protocol.ServerVersion}
	(&protocol.ResetOffsetRequest{
		Topic: r.Topic, Group: r.Group, QueueId: -1, Offset: -1, Timestamp: r.Timestamp, IsForce: r.Force,
	}).Encode(&c.Ext)
	body := protocol.ResetOffsetBody{OffsetTable: map[protocol.MessageQueue]int64{}}
	for _, it := range r.Items {
		body.OffsetTable[protocol.MessageQueue{BrokerName: r.Broker, QueueId: it.Queue, Topic: r.Topic}] = int64(it.Offset)
	}
	c.Body = protocol.AppendJSON(nil, &body)
	if r.ForC {
		c.Body = protocol.AppendJSON(nil, body.ForC())
	}
	p.s.Notify(c)
}
