package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (a *API) clientRoutes(r routes) {
	m := a.opts.Manage
	type question struct {
		GroupName
		Client  string `path:"client"`
		Threads bool   `query:"threads" doc:"With their stack traces."`
	}
	type push struct {
		GroupName
		Client string `path:"client"`
		Body   manage.Ref
	}
	route(r, "GET /clients", "list-clients", "List connected producers and consumers", direct(m.Clients))
	route(r, "GET /groups/{group}/members/{client}", "ask-member", "Ask a member what it is doing",
		func(ctx context.Context, c *broker.Caller, in *question) (manage.Running, error) {
			return m.Running(ctx, c, in.Group, in.Client, in.Threads)
		})
	route(r, "POST /groups/{group}/members/{client}/consume", "consume-now", "Have a member consume a message",
		func(ctx context.Context, c *broker.Caller, in *push) (manage.Consumed, error) {
			return m.ConsumeNow(ctx, c, in.Group, in.Client, in.Body)
		})
}
