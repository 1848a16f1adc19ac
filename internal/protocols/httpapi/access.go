package httpapi

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

type (
	identity struct {
		Enabled bool        `json:"enabled" doc:"Whether there are users."`
		User    string      `json:"user,omitempty"`
		Role    broker.Role `json:"role,omitempty"`
	}
	firstUser struct {
		Name string `json:"name"`
	}
	recovery struct {
		Name  string `json:"name"`
		Proof string `json:"proof" doc:"Of write access to the data folder; metaq access recover makes it."`
	}
	credentials struct {
		Name     string `json:"name"`
		Password string `json:"password"`
	}
	passwordChange struct {
		Old string `json:"old,omitempty" doc:"Required for one's own password."`
		New string `json:"new,omitempty" doc:"Generated if it is absent."`
	}
	generatedPassword struct {
		Password string `json:"password,omitempty" doc:"Only if it was generated, and only this once."`
	}
	createdToken struct {
		access.Token
		Secret string `json:"secret" doc:"Is shown only this once."`
	}
	userPath struct {
		User string `path:"user"`
	}
	userAnd[T any] struct {
		User string `path:"user"`
		Body T
	}
	tokenPath struct {
		ID string `path:"id"`
	}
)

func generated(password string, err error) (generatedPassword, error) {
	return generatedPassword{password}, err
}

func (a *API) accessRoutes(r routes) {
	s := a.opts.Access
	if s == nil {
		return
	}
	route(r, "GET /access", "get-identity", "Show who the caller is", func(_ context.Context, c *broker.Caller, _ *none) (identity, error) {
		return identity{s.Enabled(), c.User, c.Role}, nil
	})
	route(r, "POST /access/init", "init-access", "Make the first administrator",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body firstUser }) (generatedPassword, error) {
			return generated(s.Init(ctx, c, in.Body.Name))
		})
	route(r, "POST /access/recover", "recover-access", "Let a locked-out administrator back in",
		func(ctx context.Context, c *broker.Caller, in *struct{ Body recovery }) (generatedPassword, error) {
			return generated(s.Recover(ctx, c, in.Body.Name, in.Body.Proof))
		})
	route(r, "POST /access/session", "sign-in", "Sign in", func(ctx context.Context, c *broker.Caller, in *struct{ Body credentials }) (access.Session, error) {
		return s.SignIn(ctx, c, in.Body.Name, in.Body.Password)
	})
	routeNoContent(r, "DELETE /access/session", "sign-out", "End the caller's session", func(ctx context.Context, _ *broker.Caller, _ *none) (none, error) {
		return none{}, s.SignOut(ctx, secretOf(exchangeOf(ctx).r))
	})
	route(r, "GET /audit", "list-changes", "List who changed what, newest first",
		func(ctx context.Context, c *broker.Caller, q *audit.Query) (manage.Page[audit.Event], error) {
			return a.opts.Manage.Changes(ctx, c, *q)
		})
	route(r, "GET /audit/{id}", "get-change", "Show a change with its whole state before and after", func(ctx context.Context, c *broker.Caller, in *changePath) (audit.Event, error) {
		return a.opts.Manage.Change(ctx, c, in.ID)
	})
	userRoutes(r, s)
	tokenRoutes(r, s)
	keyRoutes(r, s)
	accessRuleRoutes(r, s)
	authenticationRoutes(r, a.opts.Manage)
}

type changePath struct {
	ID string `path:"id"`
}

func userRoutes(r routes, s *access.Service) {
	route(r, "GET /users", "list-users", "List users", func(_ context.Context, c *broker.Caller, p *manage.Paging) (manage.Page[access.User], error) {
		list, err := s.Users(c)
		return manage.PageOf(list, *p, func(u access.User) string { return u.Name }), err
	})
	route(r, "POST /users", "add-user", "Add a user", func(ctx context.Context, c *broker.Caller, in *struct{ Body access.NewUser }) (generatedPassword, error) {
		return generated(s.AddUser(ctx, c, in.Body))
	})
	route(r, "PATCH /users/{user}", "update-user", "Change a user", func(ctx context.Context, c *broker.Caller, in *userAnd[access.UserChange]) (access.User, error) {
		return s.UpdateUser(ctx, c, in.User, in.Body)
	})
	routeNoContent(r, "DELETE /users/{user}", "remove-user", "Remove a user", func(ctx context.Context, c *broker.Caller, in *userPath) (none, error) {
		return none{}, s.RemoveUser(ctx, c, in.User)
	})
	route(r, "POST /users/{user}/password", "set-password", "Set a password, which ends the user's sessions",
		func(ctx context.Context, c *broker.Caller, in *userAnd[passwordChange]) (generatedPassword, error) {
			return generated(s.SetPassword(ctx, c, in.User, in.Body.Old, in.Body.New))
		})
	routeNoContent(r, "DELETE /users/{user}/sessions", "sign-out-everywhere", "End all sessions of a user", func(ctx context.Context, c *broker.Caller, in *userPath) (none, error) {
		return none{}, s.SignOutEverywhere(ctx, c, in.User)
	})
}

func tokenRoutes(r routes, s *access.Service) {
	route(r, "GET /tokens", "list-tokens", "List API tokens", func(_ context.Context, c *broker.Caller, p *manage.Paging) (manage.Page[access.Token], error) {
		list, err := s.Tokens(c)
		return manage.PageOf(list, *p, func(t access.Token) string { return t.ID }), err
	})
	route(r, "POST /tokens", "create-token", "Create an API token", func(ctx context.Context, c *broker.Caller, in *struct{ Body access.NewToken }) (createdToken, error) {
		t, secret, err := s.CreateToken(ctx, c, in.Body)
		return createdToken{t, secret}, err
	})
	routeNoContent(r, "DELETE /tokens/{id}", "revoke-token", "Revoke an API token", func(ctx context.Context, c *broker.Caller, in *tokenPath) (none, error) {
		return none{}, s.RevokeToken(ctx, c, in.ID)
	})
}
