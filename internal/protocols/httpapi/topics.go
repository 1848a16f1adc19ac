package httpapi

import (
	"context"
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (a *API) topicRoutes(r routes) {
	m := a.opts.Manage
	type update struct {
		TopicName
		Body manage.TopicChange
	}
	type resize struct {
		TopicName
		Body manage.ResizeRequest
	}
	type deletion struct {
		TopicName
		Shard   string `query:"shard" maxLength:"255" doc:"Only on this shard."`
		Discard bool   `query:"discard" doc:"With shard: give up what is pending there, although other shards keep the topic."`
	}
	type plan struct {
		TopicName
		manage.PlanQuery
	}
	route(r, "GET /topics", "list-topics", "List topics", direct(m.Topics))
	route(r, "POST /topics", "create-topic", "Create a topic", func(ctx context.Context, c *broker.Caller, in *struct{ Body manage.NewTopic }) (manage.TopicConfig, error) {
		return m.CreateTopic(ctx, c, in.Body.Name, in.Body.TopicChange)
	}, status(http.StatusCreated))
	route(r, "GET /topics/{topic}", "get-topic", "Show a topic and its queues", func(ctx context.Context, c *broker.Caller, in *TopicName) (manage.Topic, error) {
		return m.Topic(ctx, c, in.Topic)
	})
	route(r, "PATCH /topics/{topic}", "update-topic", "Change a topic", func(ctx context.Context, c *broker.Caller, in *update) (manage.TopicConfig, error) {
		return m.UpdateTopic(ctx, c, in.Topic, in.Body)
	})
	route(r, "POST /topics/{topic}/resize", "resize-topic", "Give a topic other shards and queues", func(ctx context.Context, c *broker.Caller, in *resize) (manage.Resize, error) {
		return m.ResizeTopic(ctx, c, in.Topic, in.Body)
	})
	routeNoContent(r, "DELETE /topics/{topic}", "delete-topic", "Delete a topic with its messages", func(ctx context.Context, c *broker.Caller, in *deletion) (none, error) {
		return none{}, m.DeleteTopicOn(ctx, c, in.Topic, in.Shard, in.Discard)
	})
	route(r, "GET /topics/{topic}/plan", "plan-topic-change", "List what is pending in the queues that a topic would lose",
		func(ctx context.Context, c *broker.Caller, in *plan) (manage.Plan, error) {
			return m.PlanChange(ctx, c, in.Topic, in.PlanQuery)
		})
	route(r, "POST /topics/{topic}/purge", "purge-topic", "Delete the messages of a topic", func(ctx context.Context, c *broker.Caller, in *TopicName) (manage.Purged, error) {
		return m.PurgeTopic(ctx, c, in.Topic)
	})
}
