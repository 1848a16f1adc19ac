package administration

import (
	"context"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Requests with which client libraries look something up.

// SEARCH_OFFSET_BY_TIMESTAMP (29): LOWER: the first offset stored at or after a time; UPPER: the last one at or before it.
func searchOffset(ctx context.Context, r *request) *protocol.Command {
	var h protocol.SearchOffsetRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	upper := strings.EqualFold(string(h.BoundaryType), "UPPER")
	at, err := r.admin().SearchOffset(ctx, string(h.Topic), h.QueueId, h.Timestamp, upper)
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	a.Ext.SetInt("offset", int64(at))
	return a
}

// GET_EARLIEST_MSG_STORETIME (32): when the queue's oldest message was stored, -1 without one.
func earliestStoreTime(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetEarliestMsgStoretimeRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	t, err := r.admin().EarliestTime(ctx, string(h.Topic), h.QueueId)
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	a.Ext.SetInt("timestamp", t)
	return a
}

// VIEW_MESSAGE_BY_ID (33): the record at a position.
func viewMessage(ctx context.Context, r *request) *protocol.Command {
	var h protocol.ViewMessageRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	raw, err := r.admin().Record(message.Position(h.Offset))
	if err == nil {
		err = r.admin().AuthorizeBodies(ctx, raw)
	}
	if err != nil {
		return r.fail(err)
	}
	return r.json(r.forTools(raw))
}

// POLLING_INFO (200055): how many pops of a group wait for a queue, or for any (-1)
func pollingInfo(_ context.Context, r *request) *protocol.Command {
	var h protocol.PollingInfoRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if _, ok := r.b.Topic(h.Topic); !ok {
		return r.fail(&refusal.Error{Reason: refusal.TopicNotFound, Text: "topic[" + h.Topic + "] not exist, apply first please!"})
	}
	a := r.ok()
	info := protocol.PollingInfoResponse{PollingNum: r.admin().PopsWaiting(h.ConsumerGroup, h.Topic, h.QueueId)}
	info.Encode(&a.Ext)
	return a
}

// CHECK_CLIENT_CONFIG (46): whether a subscription can be served. Those by tag can, always.
func checkClientConfig(_ context.Context, r *request) *protocol.Command {
	var body protocol.CheckClientRequest
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	sub := body.SubscriptionData
	if sub.IsTag() {
		return r.ok()
	}
	if err := r.b.Clients.CheckExpression(sub.ExpressionType, sub.SubString); err != nil {
		return r.fail(err)
	}
	return r.ok()
}
