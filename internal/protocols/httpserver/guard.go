package httpserver

import (
	"fmt"
	"net/http"
	"net/netip"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/secrecy"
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
	if err != nil && r.Header.Get("Authorization")+r.Header.Get(secrecy.SignatureHeader) == "" { // a browser's ended session takes no right away
		c, err = new(broker.Caller), nil
	}
	if err == nil && c.User == "" {
		if !d.admitSite(w, r) {
			return false
		}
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

// admitSite refuses a request without credentials that a foreign page may have made.
func (d *Server) admitSite(w http.ResponseWriter, r *http.Request) bool {
	switch site, origin := d.opts.Site(), r.Header.Get("Origin"); {
	case !site.OwnsHost(r.Host):
		fail(w, http.StatusForbidden, "unknown-host", fmt.Sprintf("this server does not know %.100q as its name: use its IP address, or add the name to the setting http-hosts", r.Host))
	case origin != "" && !site.OwnsOrigin(origin, r.Host):
		fail(w, http.StatusForbidden, "cross-origin", "a page from another origin may not read anything here")
	default:
		return true
	}
	return false
}

// metrics checks only browsers, because scrapers use names that the server cannot know. No script can remove these headers.
func (d *Server) metrics(w http.ResponseWriter, r *http.Request) {
	if r.Header["Accept-Language"] == nil && r.Header["Origin"] == nil || d.admitSite(w, r) {
		d.opts.Metrics.ServeHTTP(w, r)
	}
}

// identify asks the API who makes a request. Without an API, every caller is anonymous.
func (d *Server) identify(r *http.Request) (*broker.Caller, error) {
	if d.opts.Identify == nil {
		return callerOf(r), nil
	}
	return d.opts.Identify(r)
}
