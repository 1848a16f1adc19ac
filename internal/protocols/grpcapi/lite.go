package grpcapi

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/delivery/lite"
	"github.com/metaqio/metaq/internal/storage/entry"
)

var liteActions = map[v2.LiteSubscriptionAction]lite.Action{
	v2.LiteSubscriptionAction_PARTIAL_ADD:     lite.Add,
	v2.LiteSubscriptionAction_PARTIAL_REMOVE:  lite.Remove,
	v2.LiteSubscriptionAction_COMPLETE_ADD:    lite.Replace,
	v2.LiteSubscriptionAction_COMPLETE_REMOVE: lite.RemoveAll,
}

// SyncLiteSubscription changes the lite topics that the client subscribes below a parent topic.
func (s *Server) SyncLiteSubscription(ctx context.Context, r *v2.SyncLiteSubscriptionRequest) (*v2.SyncLiteSubscriptionResponse, error) {
	c, err := s.begin(ctx)
	if err == nil {
		err = c.syncLite(ctx, r)
	}
	return &v2.SyncLiteSubscriptionResponse{Status: c.status(err)}, nil
}

func (c call) syncLite(ctx context.Context, r *v2.SyncLiteSubscriptionRequest) error {
	sub, err := c.subscription(r.GetGroup(), r.GetTopic())
	if err != nil {
		return err
	}
	action, ok := liteActions[r.GetAction()]
	if !ok {
		return refuse(v2.Code_BAD_REQUEST, "the action %v is unknown", r.GetAction())
	}
	request := &lite.Request{Action: action, ClientID: c.memberID(), Group: sub.group, Topic: sub.topic, Names: r.GetLiteTopicSet()}
	if action == lite.Add {
		if request.Start, err = liteStart(r.GetOffsetOption()); err != nil {
			return err
		}
	}
	if err := c.ensureTopic(ctx, sub); err != nil {
		return err
	}
	return c.session.SyncLite(ctx, request)
}

// memberID returns the client's ID as its heartbeats have it.
func (c *client) memberID() string { return validText(c.key.id) }

func liteStart(option *v2.OffsetOption) (lite.Start, error) {
	switch o := option.GetOffsetType().(type) {
	case *v2.OffsetOption_Offset:
		return lite.Start{Kind: lite.AtOffset, Value: o.Offset}, nil
	case *v2.OffsetOption_TailN:
		return lite.Start{Kind: lite.Back, Value: o.TailN}, nil
	case *v2.OffsetOption_Timestamp:
		return lite.Start{Kind: lite.AtTime, Value: o.Timestamp}, nil
	}
	switch option.GetPolicy() {
	case v2.OffsetOption_LAST:
		return lite.Start{Kind: lite.Committed}, nil
	case v2.OffsetOption_MIN:
		return lite.Start{Kind: lite.First}, nil
	case v2.OffsetOption_MAX:
		return lite.Start{Kind: lite.End}, nil
	}
	return lite.Start{}, refuse(v2.Code_BAD_REQUEST, "the offset policy %v is unknown: use LAST, MIN or MAX", option.GetPolicy())
}

// LiteEvicted implements [lite.Peer].
func (c *client) LiteEvicted(e lite.Eviction) {
	c.telemetry().send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_NotifyUnsubscribeLiteCommand{
		NotifyUnsubscribeLiteCommand: &v2.NotifyUnsubscribeLiteCommand{LiteTopic: e.Name},
	}})
}

func isLiteType(t v2.ClientType) bool {
	return t == v2.ClientType_LITE_PUSH_CONSUMER || t == v2.ClientType_LITE_SIMPLE_CONSUMER
}

// receivesLite reports whether a receive is for the client's lite topics, which the request does not say. On a new connection it may come before the
// settings and the heartbeat that tell the client's type; then the leaders are asked.
func (c call) receivesLite(ctx context.Context, sub subscription) (bool, error) {
	if c.session.SubscribesLite(c.memberID(), sub.group, sub.topic) {
		return true, nil
	}
	c.mu.Lock()
	kind := c.clientType
	knownID, plain := c.plain[sub]
	c.mu.Unlock()
	if kind != v2.ClientType_CLIENT_TYPE_UNSPECIFIED {
		return isLiteType(kind), nil
	}
	topic, _ := c.server.catalog.Topic(sub.topic)
	if plain && !entry.Recreated(knownID, topic.ID) {
		return false, nil
	}
	yes, err := c.session.ConsumesLite(ctx, sub.group, sub.topic)
	if err == nil && !yes {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.plain == nil || len(c.plain) >= maxTopics {
			c.plain = map[subscription]uint64{}
		}
		c.plain[sub] = topic.ID
	}
	return yes, err
}
