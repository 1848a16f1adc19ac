package httpapi

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

func (a *API) produceRoutes(r routes) {
	type recall struct {
		TopicName
		Body struct {
			Handle string `json:"recall_handle"`
		}
	}
	type recalled struct {
		ID string `json:"id"`
	}
	route(r, "POST /topics/{topic}/messages", "send", "Send the request's body as a message", a.send, func(op *huma.Operation) {
		op.Metadata = map[string]any{messageSizeFactor: 1}
	}, withBinaryBody)
	route(r, "POST /topics/{topic}/batch", "send-batch", "Send several messages", a.sendBatch, withEncodedMessages)
	route(r, "POST /topics/{topic}/recall", "recall", "Recall a delayed message", func(ctx context.Context, c *broker.Caller, in *recall) (recalled, error) {
		id, err := a.opts.Messaging.Recall(ctx, c, in.Topic, in.Body.Handle)
		return recalled{id}, err
	})
}

type oneMessage struct {
	TopicName
	QueueChoice
	ID         string    `query:"id" doc:"The unique key, for a topic that drops duplicates."`
	Tag        string    `query:"tag"`
	Keys       []string  `query:"key,explode" doc:"By which it can be found; it has no spaces."`
	OrderKey   string    `query:"order_key" doc:"Messages with the same one go to the same queue."`
	Properties []string  `query:"property,explode" doc:"NAME=VALUE."`
	Delay      span      `query:"delay" example:"30s"`
	DeliverAt  time.Time `query:"deliver_at"`
}

func (a *API) send(ctx context.Context, c *broker.Caller, in *oneMessage) (messaging.Sent, error) {
	o := messaging.Outgoing{
		BodyBase64: exchangeOf(ctx).body, ID: in.ID, Tag: in.Tag, Keys: in.Keys, OrderKey: in.OrderKey, Properties: map[string]string{},
		DelayMillis: in.Delay.value.Milliseconds(), DeliverAt: in.DeliverAt, Shard: in.Shard, Queue: &in.Queue,
	}
	for _, p := range in.Properties {
		name, value, ok := strings.Cut(p, "=")
		if !ok {
			return messaging.Sent{}, refusal.New(refusal.InvalidParameter, "property %.100q is not NAME=VALUE", p)
		}
		o.Properties[name] = value
	}
	return a.opts.Messaging.Send(ctx, c, in.Topic, o)
}

type batch struct {
	TopicName
	Body struct {
		Messages []messaging.Outgoing `json:"messages" minItems:"1" maxItems:"1000" nullable:"false"`
	}
}

// withEncodedMessages allows for the overhead of base64 and JSON in a request.
func withEncodedMessages(op *huma.Operation) { op.Metadata = map[string]any{messageSizeFactor: 2} }

func (a *API) sendBatch(ctx context.Context, c *broker.Caller, in *batch) (manage.Page[messaging.Outcome], error) {
	outcomes, err := a.opts.Messaging.SendAll(ctx, c, in.Topic, in.Body.Messages)
	return listed(outcomes, cmp.Or(err, messaging.Incomplete(outcomes, outcomes)))
}
