package httpapi

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// MaxAnonymousBody bounds the body of a request that comes before signing in. A password of 1 KiB fits in any encoding.
const MaxAnonymousBody = 16 << 10

// hasNoRights reports whether a caller has to sign in, and has not.
func hasNoRights(c *broker.Caller) bool {
	return c.Protocol == admission.HTTP && c.User == "" && c.Role == ""
}

// signsIn reports whether a route is one by which people get credentials.
func signsIn(op *huma.Operation) bool {
	return op.Method == http.MethodPost && (op.Path == "/access/session" || op.Path == "/access/recover" || op.Path == "/access/init")
}

// admitCaller identifies the caller of a route. It refuses an anonymous one before the body is read.
func (a *API) admitCaller(r *http.Request, op *huma.Operation) (*broker.Caller, error) {
	if _, _, basic := r.BasicAuth(); basic && signsIn(op) { // it is meant for a proxy
		r.Header.Del("Authorization")
	}
	if r.Header[secrecy.SignatureHeader] != nil && signsIn(op) {
		r = r.WithContext(context.WithValue(r.Context(), signatureKey{}, nil))
	}
	c, err := a.Caller(r)
	if err != nil || !hasNoRights(c) {
		return c, err
	}
	if signsIn(op) {
		if op.Path == "/access/init" && a.requiresAuthentication() && !a.hasUsers() && r.Header[unknownHostHeader] == nil {
			c.Role = admission.RoleWithoutUsers(c.Addr) // loopback can make the first user although authentication is required
		}
		return c, nil
	}
	if routeRules[op.Method+" "+op.Path].action == admission.Public && !a.requiresAuthentication() {
		return c, nil
	}
	return c, a.opts.Manage.Admit(c, admission.View, admission.Cluster.Any())
}

func (a *API) hasUsers() bool { return a.opts.Access != nil && a.opts.Access.Enabled() }

func (a *API) requiresAuthentication() bool {
	return a.opts.RequiresAuthentication != nil && a.opts.RequiresAuthentication()
}
