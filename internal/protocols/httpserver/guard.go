package httpserver

import (
	"net/http"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// restricted wraps a handler so that it requires the right to view. A request without credentials is authorized like classic
// administration.
func (d *Server) restricted(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if d.admit(w, r, admission.View, admission.Topic.Any()) {
			serve(w, r)
		}
	}
}

// admitIfRequired is admit for a page that is open to all unless require-authentication is true.
func (d *Server) admitIfRequired(w http.ResponseWriter, r *http.Request, action admission.Action) bool {
	return !d.requiresAuthentication() || d.admit(w, r, action, admission.Cluster.Any())
}

// admit reports whether the caller may perform an action, and otherwise answers the request.
func (d *Server) admit(w http.ResponseWriter, r *http.Request, action admission.Action, on admission.Resource) bool {
	c, err := d.identify(r)
	if err != nil && r.Header.Get("Authorization") == "" { // a browser's ended session takes no right away
		c, err = new(broker.Caller), nil
	}
	if err == nil && c.User == "" {
		c = callerOf(r)
		if c.Addr.Addr().IsLoopback() && r.Header.Get("Forwarded")+r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Real-Ip") != "" {
			c.Addr = netip.AddrPortFrom(netip.IPv4Unspecified(), 0) // a proxy on this machine speaks for anybody
		}
		c.Protocol = admission.Monitoring
	}
	if err == nil {
		err = d.opts.Broker.Admit(c, action, on)
	}
	switch {
	case err == nil:
		return true
	case refusal.Of(err).Reason == refusal.Unauthenticated:
		w.Header().Set("WWW-Authenticate", "Bearer")
		fail(w, http.StatusUnauthorized, "unauthenticated", err.Error())
	case refusal.Of(err).Reason == refusal.Throttled:
		fail(w, http.StatusTooManyRequests, "throttled", err.Error())
	default:
		fail(w, http.StatusForbidden, "no-permission", err.Error())
	}
	return false
}

// identify asks the API who makes a request. Without an API, every caller is anonymous.
func (d *Server) identify(r *http.Request) (*broker.Caller, error) {
	if d.opts.Identify == nil {
		return callerOf(r), nil
	}
	return d.opts.Identify(r)
}
