package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// ApplicationPath names an application.
type ApplicationPath struct {
	Kind approval.Kind `path:"kind" enum:"topic,group,producer,subscription"`
	Name string        `path:"name"`
}

type (
	applicationAnd[T any] struct {
		ApplicationPath
		Body T
	}
	verdict  approval.Verdict
	handover struct {
		Owner string `json:"owner"`
	}
	unownedQuery struct {
		manage.Paging
		Kind approval.Kind `query:"kind" enum:"topic,group,producer"`
	}
)

// verdictOf reads a body that may be absent.
func verdictOf(body *verdict) approval.Verdict {
	if body == nil {
		return approval.Verdict{}
	}
	return approval.Verdict(*body)
}

func (a *API) approvalRoutes(r routes) {
	s := a.opts.Approval
	if s == nil {
		return
	}
	route(r, "GET /environment", "get-environment", "Show the environment and its rules", func(_ context.Context, c *broker.Caller, _ *none) (approval.Environment, error) {
		return s.Environment(), a.opts.Manage.Admit(c, admission.View, admission.Cluster.Any())
	})
	route(r, "PUT /environment", "set-environment", "Replace the environment and its rules",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body approval.Environment }) (approval.Environment, error) {
			return s.SetEnvironment(ctx, c, in.Body)
		})
	route(r, "GET /applications", "list-applications", "List applications",
		func(_ context.Context, c *broker.Caller, q *approval.Query) (page manage.Page[approval.Application], err error) {
			page.Items, page.Next, err = s.List(c, *q)
			return page, err
		})
	route(r, "GET /applications/unowned", "list-unowned", "List what can be adopted",
		func(_ context.Context, c *broker.Caller, q *unownedQuery) (page manage.Page[approval.Resource], err error) {
			page.Items, page.Next, err = s.Unowned(c, approval.Query{Kind: q.Kind, Cursor: q.Cursor, Limit: q.Limit})
			return page, err
		})
	applicationRoutes(r, s)
}

func applicationRoutes(r routes, s *approval.Service) {
	type application = approval.Application
	const one = "/applications/{kind}/{name}"
	route(r, "POST /applications", "apply", "Apply for a topic, a group or a subscription, or change an application",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body approval.Request }) (application, error) {
			return s.Apply(ctx, c, in.Body)
		})
	route(r, "POST /applications/adopt", "adopt", "Apply for what exists already",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body approval.Request }) (application, error) {
			return s.Adopt(ctx, c, in.Body)
		})
	route(r, "GET "+one, "get-application", "Show an application", func(_ context.Context, c *broker.Caller, in *ApplicationPath) (application, error) {
		return s.Get(c, in.Kind, in.Name)
	})
	route(r, "POST "+one+"/approve", "approve-application", "Approve a pending application",
		func(ctx context.Context, c *broker.Caller, in *applicationAnd[*verdict]) (application, error) {
			return s.Approve(ctx, c, in.Kind, in.Name, verdictOf(in.Body))
		})
	route(r, "POST "+one+"/reject", "reject-application", "Reject a pending application",
		func(ctx context.Context, c *broker.Caller, in *applicationAnd[*verdict]) (application, error) {
			return s.Reject(ctx, c, in.Kind, in.Name, verdictOf(in.Body))
		})
	route(r, "POST "+one+"/transfer", "transfer-application", "Hand an application over",
		func(ctx context.Context, c *broker.Caller, in *applicationAnd[handover]) (application, error) {
			return s.Transfer(ctx, c, in.Kind, in.Name, in.Body.Owner)
		})
	route(r, "POST "+one+"/renew", "renew-application", "Renew an application", func(ctx context.Context, c *broker.Caller, in *ApplicationPath) (application, error) {
		return s.Renew(ctx, c, in.Kind, in.Name)
	})
	route(r, "POST "+one+"/end", "end-application", "End or withdraw an application", func(ctx context.Context, c *broker.Caller, in *ApplicationPath) (application, error) {
		return s.End(ctx, c, in.Kind, in.Name)
	})
}
