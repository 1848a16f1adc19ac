package httpserver

import (
	"net/http"

	"github.com/metaqio/metaq/internal/transport/remoting"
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
