package httpapi

import (
	"cmp"
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// ExchangeName is the exchange in a path.
type ExchangeName struct {
	Exchange string `path:"exchange" maxLength:"255" example:"events"`
}

// BindingName is the binding in a path.
type BindingName struct {
	Binding string `path:"binding" maxLength:"255" example:"orders-eu"`
}

// routingRoutes registers the routes for exchanges and bindings.
func (a *API) routingRoutes(r routes) {
	s := a.opts.Routing
	route(r, "GET /exchanges", "list-exchanges", "List exchanges", direct(s.Exchanges))
	route(r, "POST /exchanges", "create-exchange", "Create an exchange", func(ctx context.Context, c *broker.Caller, in *struct{ Body graph.Exchange }) (routing.Exchange, error) {
		return s.CreateExchange(ctx, c, in.Body)
	})
	route(r, "GET /exchanges/{exchange}", "get-exchange", "Show an exchange", func(_ context.Context, c *broker.Caller, in *ExchangeName) (routing.Exchange, error) {
		return s.Exchange(c, in.Exchange)
	})
	route(r, "PATCH /exchanges/{exchange}", "update-exchange", "Change the alternate of an exchange", func(ctx context.Context, c *broker.Caller, in *struct {
		ExchangeName
		Body routing.ExchangeChange
	}) (routing.Exchange, error) {
		return s.UpdateExchange(ctx, c, in.Exchange, in.Body)
	})
	routeNoContent(r, "DELETE /exchanges/{exchange}", "delete-exchange", "Delete an exchange", func(ctx context.Context, c *broker.Caller, in *struct {
		ExchangeName
		Discard bool `query:"discard" doc:"Also remove its bindings."`
	}) (none, error) {
		return none{}, s.DeleteExchange(ctx, c, in.Exchange, in.Discard)
	})
	route(r, "POST /exchanges/{exchange}/publish", "publish", "Route messages, and store their copies", a.publish, withEncodedMessages)
	a.bindingRoutes(r)
}

func (a *API) bindingRoutes(r routes) {
	s := a.opts.Routing
	route(r, "GET /bindings", "list-bindings", "List bindings", direct(s.Bindings))
	route(r, "POST /bindings", "create-binding", "Create a binding", func(ctx context.Context, c *broker.Caller, in *struct{ Body routing.BindRequest }) (routing.Binding, error) {
		return s.Bind(ctx, c, in.Body)
	})
	route(r, "GET /bindings/{binding}", "get-binding", "Show a binding", func(ctx context.Context, c *broker.Caller, in *BindingName) (routing.Binding, error) {
		return s.Binding(ctx, c, in.Binding)
	})
	route(r, "PATCH /bindings/{binding}", "update-binding", "Pause, resume, adopt or change a binding", func(ctx context.Context, c *broker.Caller, in *struct {
		BindingName
		Body routing.BindingChange
	}) (routing.Binding, error) {
		return s.Update(ctx, c, in.Binding, in.Body)
	})
	route(r, "POST /bindings/{binding}/consent", "consent-to-binding", "Agree to a binding to one's topic", func(ctx context.Context, c *broker.Caller, in *BindingName) (routing.Binding, error) {
		return s.Consent(ctx, c, in.Binding)
	})
	routeNoContent(r, "DELETE /bindings/{binding}", "delete-binding", "Remove a binding", func(ctx context.Context, c *broker.Caller, in *struct {
		BindingName
		Discard bool `query:"discard" doc:"Give up the messages that it has not forwarded."`
	}) (none, error) {
		return none{}, s.Unbind(ctx, c, in.Binding, in.Discard)
	})
	route(r, "GET /routing", "get-routing", "Show the graph of topics, exchanges and groups", direct(s.Picture))
	route(r, "POST /routing/explain", "explain-routing", "Say where a message would go", func(ctx context.Context, c *broker.Caller, in *struct{ Body routing.Question }) (routing.Answer, error) {
		return s.Explain(ctx, c, in.Body)
	})
}

type publication struct {
	ExchangeName
	Body struct {
		Messages []messaging.Outgoing `json:"messages" minItems:"1" maxItems:"1000" nullable:"false" doc:"The tag of each is its routing key."`
	}
}

func (a *API) publish(ctx context.Context, c *broker.Caller, in *publication) (manage.Page[routing.Published], error) {
	results, err := a.opts.Routing.Publish(ctx, c, in.Exchange, in.Body.Messages)
	return listed(results, cmp.Or(err, routing.Incomplete(results)))
}
