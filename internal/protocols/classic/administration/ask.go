package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Requests that tools send to the broker for one of its clients. They wait for that client, so they
// have goroutines of their own, like replies.

// GET_CONSUMER_RUNNING_INFO (307): what a member of a group is doing, in its own words; 1 when it is not there, 207 when
// it does not answer.
func runningInfo(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetConsumerRunningInfoRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	told, err := r.admin().RunningInfo(ctx, h.ConsumerGroup, h.ClientId, h.JstackEnable)
	return r.relayAnswer(told, err)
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
	return r.relayAnswer(told, err)
}

// relayAnswer converts a client's answer to the response for the tool that has asked.
func (r *request) relayAnswer(t clients.Told, err error) *protocol.Command {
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
