package httpapi

import (
	"cmp"
	"context"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
)

// Consumer names a consumer group and the topic that it consumes.
type Consumer struct {
	TopicName
	Group string `query:"group" required:"true" maxLength:"255" example:"billing"`
}

type receiving struct {
	Consumer
	QueueChoice
	Max       int32  `query:"max" minimum:"1" maximum:"32" default:"1"`
	Wait      span   `query:"wait" example:"10ms" doc:"For messages, if there are none; up to 20s."`
	Invisible span   `query:"invisible" example:"30s" doc:"Until messages that are not acknowledged come again; 30s unless given."`
	Tag       string `query:"tag" doc:"A tag, or several like a||b. The group passes over other messages."`
	SQL       string `query:"sql" doc:"Or an SQL92 condition on properties."`
	Ordered   bool   `query:"ordered" doc:"A queue gives nothing more until what it gave is acknowledged."`
	Attempt   string `query:"attempt" maxLength:"128" doc:"With ordered: a request that repeats this name gets the same messages."`
	From      string `query:"from" enum:"earliest,latest" default:"earliest" doc:"Where a new group begins; latest skips only a queue with old messages (new-group-start-bytes)."`
	Agent     string `header:"User-Agent" hidden:"true"`
}

const defaultInvisible = 30 * time.Second

type receipt struct {
	Receipt string `json:"receipt"`
}

func (a *API) consumeRoutes(r routes) {
	m := a.opts.Messaging
	type ack struct {
		Consumer
		Body struct {
			Receipts []string `json:"receipts" maxItems:"1000"`
		}
	}
	type atomic struct {
		Consumer
		Body messaging.Atomic
	}
	type extension struct {
		Consumer
		Invisible span      `query:"invisible" example:"30s" doc:"From now until it comes again."`
		Until     time.Time `query:"until" doc:"Or the time at which it comes again."`
		Body      struct {
			Receipt string `json:"receipt"`
			Error   string `json:"error,omitempty" doc:"Says that the attempt has failed, and why. Retries and the dead letter have its first 512 bytes."`
		}
	}
	route(r, "POST /topics/{topic}/receive", "receive", "Receive messages for a group",
		func(ctx context.Context, c *broker.Caller, in *receiving) (manage.Page[messaging.Delivery], error) {
			return listed(m.Receive(ctx, c, messaging.Receive{
				Topic: in.Topic, Group: in.Group, Max: in.Max, Wait: in.Wait.value, Invisible: cmp.Or(in.Invisible.value, defaultInvisible),
				Tag: in.Tag, SQL: in.SQL, Ordered: in.Ordered, Attempt: in.Attempt, FromLatest: in.From == "latest", Shard: in.Shard, Queue: &in.Queue,
				ByCommand: in.Agent == messaging.CommandAgent, Readmit: func() error { return a.readmit(exchangeOf(ctx)) },
			}))
		})
	routeNoContent(r, "POST /topics/{topic}/ack", "acknowledge", "Acknowledge messages", func(ctx context.Context, c *broker.Caller, in *ack) (none, error) {
		return none{}, m.Ack(ctx, c, in.Group, in.Topic, in.Body.Receipts)
	})
	routeNoContent(r, "POST /topics/{topic}/ack-and-send", "acknowledge-and-send", "Acknowledge messages and send others, all or nothing",
		func(ctx context.Context, c *broker.Caller, in *atomic) (none, error) {
			return none{}, m.AckAndSend(ctx, c, in.Group, in.Topic, in.Body)
		}, func(op *huma.Operation) { op.Metadata = map[string]any{messageSizeFactor: 2} })
	route(r, "POST /topics/{topic}/extend", "change-invisible", "Keep a message longer, or give it back sooner",
		func(ctx context.Context, c *broker.Caller, in *extension) (receipt, error) {
			d := in.Invisible.value
			if in.Invisible.given == !in.Until.IsZero() {
				return receipt{}, refusal.New(refusal.InvalidParameter, "give either invisible or until")
			} else if !in.Invisible.given {
				d = max(time.Until(in.Until), 0)
			}
			renewed, err := m.ChangeInvisible(ctx, c, in.Group, in.Topic, in.Body.Receipt, d, in.Body.Error)
			return receipt{renewed}, err
		})
}
