package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// DeclaredQueue has the parameters that name a queue as its clients do.
type DeclaredQueue struct {
	Name string `path:"queue" maxLength:"255" example:"mail"`
	Host string `query:"vhost" maxLength:"255" default:"/" doc:"Its virtual host."`
}

// queueRoutes registers the routes for the queues that clients declare.
func (a *API) queueRoutes(r routes) {
	s := a.opts.Queues
	route(r, "GET /queues", "list-queues", "List the queues of AMQP", direct(s.List))
	route(r, "GET /queues/{queue}", "get-queue", "Show a queue of AMQP", func(ctx context.Context, c *broker.Caller, in *DeclaredQueue) (queues.Description, error) {
		return s.Describe(ctx, c, in.Host, in.Name)
	})
	route(r, "POST /queues/{queue}/purge", "purge-queue", "Drop the ready messages of a queue", func(ctx context.Context, c *broker.Caller, in *DeclaredQueue) (queues.Purged, error) {
		return s.Purge(ctx, c, in.Host, in.Name)
	})
	route(r, "GET /users/{user}/dependents", "list-user-dependents", "List what a user's removal concerns", func(_ context.Context, c *broker.Caller, in *struct {
		User string `path:"user"`
		manage.Paging
	}) (manage.Page[queues.Dependent], error) {
		return s.DependentsOfUser(c, in.User, in.Paging)
	})
	route(r, "GET /access/dependents", "list-access-dependents", "List what required authentication concerns",
		func(_ context.Context, c *broker.Caller, p *manage.Paging) (manage.Page[queues.Dependent], error) {
			return s.DependentsOfOpenAccess(c, *p)
		})
	routeNoContent(r, "DELETE /queues/{queue}", "delete-queue", "Delete a queue with its messages and bindings", func(ctx context.Context, c *broker.Caller, in *struct {
		DeclaredQueue
		queues.Conditions
	}) (none, error) {
		return none{}, s.Delete(ctx, c, in.Host, in.Name, in.Conditions)
	})
}
