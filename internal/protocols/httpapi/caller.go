package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/proxies"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// SessionCookie is the name of the cookie with the session secret of a signed-in user.
const SessionCookie = "metaq_session"

// unknownHostHeader marks a request whose Host the receiving node does not recognise as one of its own names.
const unknownHostHeader = "Metaq-Strange-Host"

// inspect records in a request the facts that only the receiving node can see, before the request may be forwarded.
func (a *API) inspect(r *http.Request) {
	if r.TLS != nil {
		r.Header.Set("X-Forwarded-Proto", "https")
	}
	if !a.isOwnHost(r.Host) {
		r.Header.Set(unknownHostHeader, "1")
	}
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip"} {
		if r.Header[name] != nil && remoteAddr(r).Addr().IsLoopback() { // a proxy on this machine speaks for anybody
			r.RemoteAddr = proxies.Trusted(nil).Client(r.Header["X-Forwarded-For"]).String()
		}
	}
}

func remoteAddr(r *http.Request) netip.AddrPort {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil { // a caller without an address would be the server itself
		return netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
	return netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
}

// isOwnHost reports whether a Host header names this server. A web page can point its own host name at the server (DNS rebinding), but
// cannot do so with an IP address.
func (a *API) isOwnHost(hostPort string) bool {
	host := strings.TrimSuffix((&url.URL{Host: hostPort}).Hostname(), ".")
	if _, err := netip.ParseAddr(host); err == nil || host == "" || strings.EqualFold(host, "localhost") {
		return true
	}
	return slices.ContainsFunc(a.conf.Load().Hosts, func(name string) bool { return name == "*" || strings.EqualFold(name, host) })
}

// Caller identifies the caller of a request that has come through the API. A caller who must sign in and has not done so gets no role.
func (a *API) Caller(r *http.Request) (*broker.Caller, error) {
	if c, ok := r.Context().Value(classicCallerKey{}).(*broker.Caller); ok {
		return c, nil
	}
	c := &broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, Addr: remoteAddr(r)}}
	if err := a.authenticate(c, r); err != nil {
		return c, err
	}
	if c.User == "" && a.requiresAuthentication() { // also while there are no users
		c.Role = ""
	}
	if c.User == "" && c.Role != "" && r.Header[unknownHostHeader] != nil { // a page under another name has nobody's secret
		c.Role = ""
		p := problem.New(http.StatusForbidden, "unknown-host", fmt.Sprintf("this server has no users, and does not know %.100q as its name", r.Host),
			"use its IP address, add the name to the setting http-hosts, or run `metaq access init`")
		p.Setting = "http-hosts"
		return c, p
	}
	return c, nil
}

// Identify is Caller for a request that has not come through the API.
func (a *API) Identify(r *http.Request) (*broker.Caller, error) {
	r = r.Clone(r.Context())
	a.inspect(r)
	return a.Caller(r)
}

// authenticate applies the request's credential. Basic authentication may be meant for a proxy in front of the server, so it does not count
// for the console, beside a session, or without users. A client certificate counts if there is no other credential.
func (a *API) authenticate(c *broker.Caller, r *http.Request) error {
	if a.opts.Authenticate == nil {
		c.Role = admission.RoleWithoutUsers(c.Addr)
		return nil
	}
	secret := secretOf(r)
	if user, key, basic := r.BasicAuth(); basic && secret == "" && a.opts.AuthenticateKey != nil && a.hasUsers() && !strings.HasPrefix(r.URL.Path, ConsolePrefix) {
		return a.opts.AuthenticateKey(c, user, key)
	}
	if err := a.opts.Authenticate(c, secret); err != nil || secret != "" || a.opts.AuthenticateCertificate == nil {
		return err
	}
	certificate := certificateOf(r)
	c.Failure = certificate.Problem
	if certificate.Name != "" {
		a.opts.AuthenticateCertificate(c, certificate.Name)
	}
	return nil
}

// secretOf is the token or the session of a request, or "".
func secretOf(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	if cookie, err := r.Cookie(SessionCookie); err == nil {
		return cookie.Value
	}
	return ""
}
