package httpapi

import (
	"context"
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (a *API) groupRoutes(r routes) {
	m := a.opts.Manage
	type update struct {
		GroupName
		Body manage.GroupChange
	}
	type deletion struct {
		GroupName
		manage.GroupDeletion
	}
	type watching struct {
		GroupName
		Lasting
	}
	route(r, "GET /groups", "list-groups", "List consumer groups and their lag", direct(m.Groups))
	route(r, "POST /groups", "create-group", "Create a group", func(ctx context.Context, c *broker.Caller, in *struct{ Body manage.NewGroup }) (manage.GroupConfig, error) {
		return m.CreateGroup(ctx, c, in.Body.Name, in.Body.GroupChange)
	}, status(http.StatusCreated))
	route(r, "GET /groups/{group}", "get-group", "Show a group, its members and its lag", func(ctx context.Context, c *broker.Caller, in *GroupName) (manage.Group, error) {
		return m.Group(ctx, c, in.Group)
	})
	route(r, "PATCH /groups/{group}", "update-group", "Change a group", func(ctx context.Context, c *broker.Caller, in *update) (manage.GroupConfig, error) {
		return m.UpdateGroup(ctx, c, in.Group, in.Body)
	})
	routeNoContent(r, "DELETE /groups/{group}", "delete-group", "Delete a group", func(ctx context.Context, c *broker.Caller, in *deletion) (none, error) {
		return none{}, m.DeleteGroup(ctx, c, in.Group, in.GroupDeletion)
	})
	streamRoute(r, "GET /groups/{group}/events", "watch-group", "Watch a group", func(ctx context.Context, s *stream, in *watching) error {
		return watch(ctx, s, in.Lasting, "group", func(ctx context.Context) (manage.Group, error) { return m.Group(ctx, s.caller, in.Group) })
	}, eventsType)
}

// OffsetsName names the offsets of a group in a topic.
type OffsetsName struct {
	GroupName
	TopicName
	Member string `query:"member" doc:"The client ID of a member that broadcasts."`
}

func (a *API) offsetRoutes(r routes) {
	m := a.opts.Manage
	type query struct {
		OffsetsName
		manage.Paging
	}
	type broadcasters struct {
		GroupName
		manage.BroadcasterQuery
	}
	type reset struct {
		GroupName
		Body manage.Reset
	}
	route(r, "GET /groups/{group}/offsets/{topic}", "list-offsets", "List a group's offsets in a topic",
		func(ctx context.Context, c *broker.Caller, in *query) (manage.Page[manage.Progress], error) {
			return m.Offsets(ctx, c, in.Group, in.Topic, in.Member, in.Paging)
		})
	route(r, "GET /groups/{group}/broadcasters", "list-broadcasters", "List a group's broadcast members and their lag",
		func(ctx context.Context, c *broker.Caller, in *broadcasters) (manage.Page[manage.Broadcaster], error) {
			return m.PageOfBroadcasters(ctx, c, in.Group, in.BroadcasterQuery)
		})
	routeNoContent(r, "DELETE /groups/{group}/offsets/{topic}", "delete-offsets", "Forget a group's offsets in a topic",
		func(ctx context.Context, c *broker.Caller, in *OffsetsName) (none, error) {
			return none{}, m.DeleteOffsets(ctx, c, in.Group, in.Topic, in.Member)
		})
	route(r, "POST /groups/{group}/reset", "reset-offsets", "Move, skip or clone offsets", func(ctx context.Context, c *broker.Caller, in *reset) (manage.Moves, error) {
		return m.ResetOffsets(ctx, c, in.Group, in.Body)
	})
}
