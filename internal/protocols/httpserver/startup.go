package httpserver

import (
	"net/http"

	apiproblem "github.com/metaqio/metaq/internal/usecases/problem"
)

// NewStartup makes the door that answers probes while a server has no broker yet. Options.Ready says what it waits for.
// The door has no TLS, so it tells that in plain text whatever tls-mode says.
func NewStartup(o Options) *Door {
	d, mux := New(o), http.NewServeMux()
	mux.Handle("/metrics", d.requireTLS(reading(o.Metrics.ServeHTTP)))
	mux.Handle("/healthz", reading(func(w http.ResponseWriter, _ *http.Request) { writeState(w, nil) }))
	mux.Handle("/readyz", reading(d.ready))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		why := o.Ready().Error()
		p := apiproblem.New(http.StatusServiceUnavailable, apiproblem.Starting, why, "try another node, or again later")
		p.SetHeaders(w.Header())
		writeJSON(w, p.Status, struct { // for clients of the API and of this package's pages
			*apiproblem.Problem
			problem
		}{p, problem{Error: "unavailable", Message: why}})
	})
	d.server.Handler = d.safely(mux)
	d.server.SetKeepAlivesEnabled(false) // the next request may be for the real door
	return d
}
