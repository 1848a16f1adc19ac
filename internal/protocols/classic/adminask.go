package classic

import (
	"context"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/broker/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Requests that tools send to the broker for one of its clients. They wait for that client, so they
// have goroutines of their own, like replies.

// relay serves a request away from the pass and from the pool.
func relay(serve func(context.Context, *request) *protocol.Command) handler {
	return handler{hot: func(w *worker, conn *conn, c *protocol.Command) error {
		w.loop.GoAsk(conn.reply(c, 0), size(c), conn.task(c, serve))
		return nil
	}}
}

// GET_CONSUMER_RUNNING_INFO (307): what a member of a group is doing, in its own words; 1 when it is not there, 207 when
// it does not answer.
func runningInfo(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetConsumerRunningInfoRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	told, err := r.admin().RunningInfo(ctx, h.ConsumerGroup, h.ClientId, h.JstackEnable)
	return r.told(told, err)
}

// CONSUME_MESSAGE_DIRECTLY (309): a member of a group consumes a message that is stored here, at once.
func consumeDirectly(ctx context.Context, r *request) *protocol.Command {
	var h protocol.ConsumeMessageDirectlyRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	pos, err := r.admin().Locate(ctx, h.Topic, h.MsgId)
	if err != nil {
		return r.fail(err)
	}
	told, err := r.admin().ConsumeNow(ctx, h.ConsumerGroup, h.ClientId, h.Topic, h.MsgId, pos)
	return r.told(told, err)
}

// told passes on what a client has answered.
func (r *request) told(t clients.Told, err error) *protocol.Command {
	if err != nil {
		return r.fail(err)
	}
	a := r.Reply(t.Code, t.Remark)
	a.Body = t.Body
	return a
}

// INVOKE_BROKER_TO_GET_CONSUMER_STATUS (223): up to where members of a group have consumed their queues of a topic.
func consumerStatus(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetConsumerStatusRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	clients, err := r.admin().AskOffsets(ctx, h.Group, h.Topic, h.ClientAddr)
	if err != nil {
		return r.fail(err)
	}
	body := protocol.GetConsumerStatusBody{ConsumerTable: map[string]map[protocol.MessageQueue]int64{}, MessageQueueTable: map[protocol.MessageQueue]int64{}}
	for _, c := range clients {
		table := map[protocol.MessageQueue]int64{}
		for id, at := range c.Offsets {
			table[r.queue(h.Topic, id)] = int64(at)
		}
		body.ConsumerTable[c.ClientID] = table
	}
	return r.json(protocol.AppendJSON(nil, &body))
}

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
	}, m.Record)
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
	if c.Body = protocol.AppendJSON(nil, &body); r.ForC {
		c.Body = protocol.AppendJSON(nil, body.ForC())
	}
	p.s.Notify(c)
}

// size is how much of a command is kept while it is served away from the pass.
func size(c *protocol.Command) int {
	n := len(c.Body)
	for i := range c.Ext.Len() {
		f := c.Ext.At(i)
		n += len(f.Key) + len(f.Value)
	}
	return n
}
