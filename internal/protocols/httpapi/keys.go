package httpapi

import (
	"context"
	"fmt"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

type (
	newKey struct {
		Secret string `json:"secret,omitempty" doc:"Generated if it is absent."`
	}
	keyPath struct {
		User string `path:"user"`
		ID   string `path:"id"`
	}
	userQuery struct {
		manage.Paging
		User string `query:"user" doc:"Default: all users."`
	}
	newRules struct {
		Rules []access.Rule `json:"rules" doc:"Each replaces the user's rule with the same policy and resource."`
	}
	ruleSelection struct {
		User     string `path:"user"`
		Policy   string `query:"policy" doc:"Custom or Default. Default: both."`
		Resource string `query:"resource" doc:"Default: all rules."`
	}
)

// withRules raises an operation's body limit, so that a request can contain all access rules of a user.
func withRules(op *huma.Operation) { op.Metadata = map[string]any{rulesBody: true} }

func keyRoutes(r routes, s *access.Service) {
	route(r, "POST /services", "add-service", "Add a service with a key and rules",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body access.NewService }) (access.CreatedKey, error) {
			return s.AddService(ctx, c, in.Body)
		}, withRules)
	route(r, "GET /keys", "list-keys", "List access keys, without their secrets", func(_ context.Context, c *broker.Caller, q *userQuery) (manage.Page[access.Key], error) {
		list, err := s.Keys(c, q.User)
		return manage.PageOf(list, q.Paging, func(k access.Key) string { return fmt.Sprintf("%s %016x %s", k.User, k.Created.UnixMilli(), k.ID) }), err
	})
	route(r, "POST /users/{user}/keys", "create-key", "Create an access key", func(ctx context.Context, c *broker.Caller, in *userAnd[newKey]) (access.CreatedKey, error) {
		return s.CreateKey(ctx, c, in.User, in.Body.Secret)
	})
	routeNoContent(r, "DELETE /users/{user}/keys/{id}", "revoke-key", "Revoke an access key", func(ctx context.Context, c *broker.Caller, in *keyPath) (none, error) {
		return none{}, s.RevokeKey(ctx, c, in.User, in.ID)
	})
	route(r, "POST /access/import", "import-account", "Take over an account of another broker",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body access.ImportedAccount }) (access.ImportResult, error) {
			return s.Import(ctx, c, in.Body)
		}, withRules)
	route(r, "POST /imports/{shard}/users", "import-users", "Have users and rules follow those of the broker",
		func(ctx context.Context, c *broker.Caller, in *importAnd[access.SourceUsers]) (manage.Page[access.UserNote], error) {
			return listed(s.Follow(ctx, c, in.Shard, in.Body))
		}, bulk)
}

func accessRuleRoutes(r routes, s *access.Service) {
	route(r, "GET /rules", "list-access-rules", "List access rules by user", func(_ context.Context, c *broker.Caller, q *userQuery) (manage.Page[access.UserRules], error) {
		list, err := s.Rules(c, q.User)
		return manage.PageOf(list, q.Paging, func(u access.UserRules) string { return u.User }), err
	})
	routeNoContent(r, "POST /users/{user}/rules", "set-access-rules", "Add or replace access rules", func(ctx context.Context, c *broker.Caller, in *userAnd[newRules]) (none, error) {
		return none{}, s.PutRules(ctx, c, in.User, in.Body.Rules)
	}, withRules)
	routeNoContent(r, "DELETE /users/{user}/rules", "delete-access-rules", "Delete access rules", func(ctx context.Context, c *broker.Caller, in *ruleSelection) (none, error) {
		return none{}, s.DeleteRules(ctx, c, in.User, in.Policy, in.Resource)
	})
	route(r, "GET /users/{user}/why", "explain-access", "Say whether a user may do something, and why",
		func(_ context.Context, c *broker.Caller, q *access.Question) (access.Explanation, error) {
			return s.Why(c, *q)
		})
}

func authenticationRoutes(r routes, m *manage.Service) {
	route(r, "GET /access/mode", "get-authentication", "Show whether authentication is required", func(_ context.Context, c *broker.Caller, _ *none) (manage.Authentication, error) {
		return m.Authentication(c)
	})
	routeNoContent(r, "PUT /access/mode", "set-authentication", "Require or observe authentication",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body manage.AuthenticationChange }) (none, error) {
			return none{}, m.SetAuthentication(ctx, c, in.Body)
		})
	route(r, "GET /access/denials", "list-denials", "List the clients that are, or would be, refused", func(ctx context.Context, c *broker.Caller, _ *none) (manage.Denials, error) {
		return m.Denials(ctx, c)
	})
}
