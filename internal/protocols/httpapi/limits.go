package httpapi

import (
	"context"
	"encoding/json"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// numberOrText is a JSON number as it was written, or a string.
type numberOrText string

// Schema implements [huma.SchemaProvider].
func (numberOrText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{OneOf: []*huma.Schema{{Type: huma.TypeString}, {Type: huma.TypeNumber}}}
}

// UnmarshalJSON implements [json.Unmarshaler].
func (v *numberOrText) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, (*string)(v))
	}
	*v = numberOrText(data)
	return nil
}

// LimitedName is a topic, group or user in a path.
type LimitedName struct {
	Kind string `path:"kind" enum:"topic,group,user"`
	Name string `path:"name" maxLength:"255" example:"orders"`
}

type limitsChange struct {
	Messages   *numberOrText `json:"messages,omitempty" doc:"Messages in all shards together: a number a second, or a text like 20/m or 100/h. In each field, an empty string removes the limit."`
	Bytes      *numberOrText `json:"bytes,omitempty" doc:"Bytes a second in all shards together: a number, or a size like 10MiB."`
	Size       *numberOrText `json:"size,omitempty" doc:"Of a topic: the largest body."`
	Importance *string       `json:"importance,omitempty" doc:"Of a topic: low, normal or high."`
	DiskBytes  *numberOrText `json:"disk_bytes,omitempty" doc:"Of a group: bytes a second that it may read from the disk of each node."`
}

func (ch *limitsChange) attributes() limiting.Change {
	change := limiting.Change{}
	for attribute, value := range map[string]*numberOrText{
		limitconfig.Messages: ch.Messages, limitconfig.Bytes: ch.Bytes, limitconfig.Size: ch.Size, limitconfig.Importance: (*numberOrText)(ch.Importance), diskbudget.Attribute: ch.DiskBytes,
	} {
		if value != nil {
			change[attribute] = string(*value)
		}
	}
	return change
}

func (a *API) limitRoutes(r routes) {
	s := a.opts.Limits
	if s == nil {
		return
	}
	type update struct {
		LimitedName
		Body limitsChange
	}
	type pinning struct {
		Step numberOrText `json:"step" doc:"0 to 4, or auto."`
	}
	route(r, "GET /limits", "list-limits", "List the limits of topics, groups and users",
		func(_ context.Context, c *broker.Caller, q *limiting.Query) (manage.Page[limiting.Limits], error) {
			return s.List(c, *q)
		})
	route(r, "GET /limits/slowed", "list-slowed", "List who is slowed, and by which limit",
		func(_ context.Context, c *broker.Caller, q *limiting.Query) (manage.Page[limiting.Slowed], error) {
			return s.Slowed(c, *q)
		})
	route(r, "PATCH /limits/{kind}/{name}", "set-limits", "Change limits of a topic, group or user",
		func(ctx context.Context, c *broker.Caller, in *update) (limiting.Limits, error) {
			return s.Set(ctx, c, in.Kind, in.Name, in.Body.attributes())
		})
	routeNoContent(r, "DELETE /limits/{kind}/{name}", "remove-limits", "Remove all limits of a topic, group or user",
		func(ctx context.Context, c *broker.Caller, in *LimitedName) (none, error) {
			return none{}, s.Remove(ctx, c, in.Kind, in.Name)
		})
	route(r, "GET /breakers", "list-breakers", "List the breakers that are not closed",
		func(_ context.Context, c *broker.Caller, p *manage.Paging) (manage.Page[sample.Breaker], error) {
			return s.Breakers(c, *p)
		})
	route(r, "GET /groups/{group}/breaker", "get-breaker", "Show the state and the history of a group's breaker",
		func(ctx context.Context, c *broker.Caller, in *GroupName) (limiting.GroupBreaker, error) {
			return s.Breaker(ctx, c, in.Group)
		})
	routeNoContent(r, "POST /groups/{group}/breaker/open", "open-breaker", "Hold the delivery to a group until its breaker is closed",
		func(ctx context.Context, c *broker.Caller, in *GroupName) (none, error) {
			return none{}, s.OperateBreaker(ctx, c, in.Group, true)
		})
	routeNoContent(r, "POST /groups/{group}/breaker/close", "close-breaker", "Resume the delivery to a group",
		func(ctx context.Context, c *broker.Caller, in *GroupName) (none, error) {
			return none{}, s.OperateBreaker(ctx, c, in.Group, false)
		})
	route(r, "GET /degradation", "get-degradation", "Show the step of degradation of each node",
		func(ctx context.Context, c *broker.Caller, _ *none) (limiting.Degradation, error) {
			return s.Degradation(ctx, c)
		})
	routeNoContent(r, "PUT /degradation", "pin-degradation", "Pin a step of degradation, or let the nodes choose",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body pinning }) (none, error) {
			return none{}, s.Pin(ctx, c, string(in.Body.Step))
		})
}
