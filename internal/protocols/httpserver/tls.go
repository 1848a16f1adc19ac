package httpserver

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/transport/secrecy"
	apiproblem "github.com/metaqio/metaq/internal/usecases/problem"
)

// requireTLS refuses requests in plain text, if the options say so. Probes of health are exempt, because many cannot speak TLS.
func (d *Server) requireTLS(next http.Handler) http.Handler {
	if !d.conns.RequireTLS {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil || r.URL.Path == "/healthz" || r.URL.Path == "/readyz" {
			next.ServeHTTP(w, r)
			return
		}
		p := apiproblem.New(http.StatusForbidden, "tls-required", remoting.PlainTextRefusal, "use https:// with the same port, or --tls with the metaq command")
		p.Setting = "tls-mode"
		apiproblem.Write(w, p)
	})
}

// refusePlainSecrets refuses the requests that have a secret, or lead to one, without TLS. A trusted proxy may have ended the TLS.
func (d *Server) refusePlainSecrets(next http.Handler) http.Handler {
	if !d.conns.RefusePlainSecrets {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr) // one that is not valid is not trusted
		protected := r.TLS != nil || peer.Addr().Unmap().IsLoopback() || d.opts.Proxies.Has(peer.Addr()) && r.Header.Get("X-Forwarded-Proto") == "https"
		hasSecret := r.Header["Authorization"] != nil || r.Header["Cookie"] != nil || strings.HasPrefix(r.URL.Path, consolePath) || secrecy.InRoute(r.Method, r.URL.EscapedPath())
		if protected || !hasSecret {
			next.ServeHTTP(w, r)
			return
		}
		p := apiproblem.New(http.StatusForbidden, "tls-required", admission.PlainSecret, "use https:// with the same port, or --tls with the metaq command")
		p.Setting = "allow-plain-secrets"
		apiproblem.Write(w, p)
	})
}
