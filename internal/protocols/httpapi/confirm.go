package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/confirm"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

const headersText = "A topic or group has an `ETag`. A request for it with `If-Match` gets 412 and the difference if it has changed. " +
	"A change that is repeated with its `Idempotency-Key` gets the first answer again."

// stateOf returns the state of the topic or group in the path of an administrative request, or nil.
func (a *API) stateOf(r *http.Request, c *broker.Caller, rule routeRule) confirm.State {
	kind, name := admission.Topic, r.PathValue("topic")
	if name == "" {
		kind, name = admission.Group, r.PathValue("group")
	}
	if rule.messaging || name == "" || !a.opts.Router.Catalog().Permits(c, admission.View, kind.Named(name)) {
		return nil
	}
	return a.opts.Manage.StateOf(kind, name)
}

// checkState refuses a request whose If-Match names another state. The ETag of an answer is the state before its request.
func (a *API) checkState(w http.ResponseWriter, r *http.Request, c *broker.Caller, rule routeRule) error {
	now, tag := a.stateOf(r, c, rule), r.Header.Get("If-Match")
	if len(now) > 0 {
		w.Header().Set("ETag", `"`+now.Token()+`"`)
	}
	if tag == "" || tag == "*" {
		return nil
	}
	seen, ok := confirm.Parse(strings.Trim(tag, `"`))
	if !ok || now == nil {
		return problem.New(http.StatusPreconditionFailed, "changed", "If-Match is no ETag of the topic or group in this path", "read it again")
	}
	var changes []string
	for _, d := range now.Since(seen) {
		changes = append(changes, d.String())
	}
	if len(changes) > 0 {
		return problem.New(http.StatusPreconditionFailed, "changed", "it has changed since it was read: "+strings.Join(changes, "; "), "read it again")
	}
	return nil
}

// serveOnce serves a change with an Idempotency-Key only the first time.
func (a *API) serveOnce(w http.ResponseWriter, r *http.Request, x *exchange, serve func(http.ResponseWriter, *http.Request)) {
	key := r.Header.Get("Idempotency-Key")
	if key == "" || x.rule.repeatable {
		serve(w, r)
		return
	}
	once := &a.once
	if x.rule.messaging { // their many answers must not displace those of administrators
		once = &a.messagingOnce
	}
	once.Serve(r.Context(), w, func(w http.ResponseWriter) {
		x.w = w
		serve(w, r.WithContext(context.WithoutCancel(r.Context())))
	}, key, CallerKey(r, x.caller), r.Method, r.URL.RequestURI(), string(x.body))
}

// CallerKey tells a request's caller from all others who might get its answer.
func CallerKey(r *http.Request, c *broker.Caller) string {
	return fmt.Sprintf("%q %q %q", cmp.Or(c.User, c.Addr.Addr().String()), c.Role, r.Header.Get("Authorization"))
}
