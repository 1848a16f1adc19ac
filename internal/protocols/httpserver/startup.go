package httpserver

import (
	"net/http"

	apiproblem "github.com/metaqio/metaq/internal/usecases/problem"
)

// NewStartup creates the HTTP server that answers probes while the node has no broker yet. Options.Ready reports what startup is waiting
// for. This server has no TLS, so it answers in plain text regardless of tls-mode.
func NewStartup(o Options) *Server {
	d, mux := New(o), http.NewServeMux()
	mux.Handle("/metrics", d.requireTLS(getOnly(d.metrics)))
	mux.Handle("/healthz", getOnly(func(w http.ResponseWriter, _ *http.Request) { writeState(w, nil) }))
	mux.Handle("/readyz", getOnly(d.ready))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		why := o.Ready().Error()
		p := apiproblem.New(http.StatusServiceUnavailable, apiproblem.Starting, why, "try another node, or again later")
		p.SetHeaders(w.Header())
		writeJSON(w, p.Status, struct { // for clients of the API and of this package's pages
			*apiproblem.Problem
			problem
		}{p, problem{Error: "unavailable", Message: why}})
	})
	d.server.Handler = d.recoverPanics(mux)
	d.server.SetKeepAlivesEnabled(false) // the next request may be for the main HTTP server
	return d
}
