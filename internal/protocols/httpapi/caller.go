package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/proxies"
	"github.com/metaqio/metaq/internal/transport/secrecy"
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
	if !a.conf.Load().OwnsHost(r.Host) {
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

type signatureKey struct{}

// withSignature reads the signature of a request once, because routing changes the URL, and a stream outlasts the signature's time.
func withSignature(r *http.Request) (*http.Request, error) {
	s, err := secrecy.Read(r)
	switch {
	case err != nil:
		return r, &refusal.Error{Reason: refusal.Unauthenticated, Text: err.Error()}
	case s == nil:
		return r, nil
	}
	return r.WithContext(context.WithValue(r.Context(), signatureKey{}, s)), nil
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
	r, err := withSignature(r.Clone(r.Context()))
	if err != nil {
		return nil, err
	}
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
	if s, ok := r.Context().Value(signatureKey{}).(*secrecy.Signature); ok && a.opts.AuthenticateSignature != nil && a.hasUsers() {
		return a.opts.AuthenticateSignature(r.Context(), c, s)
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
