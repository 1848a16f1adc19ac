package httpserver

import "net/http"

// NewStartup makes the door that answers probes while a server has no broker yet. Options.Ready says what it waits for.
func NewStartup(o Options) *Door {
	d, mux := New(o), http.NewServeMux()
	mux.Handle("/metrics", reading(o.Metrics.ServeHTTP))
	mux.Handle("/healthz", reading(func(w http.ResponseWriter, _ *http.Request) { writeState(w, nil) }))
	mux.Handle("/readyz", reading(d.ready))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "1")
		fail(w, http.StatusServiceUnavailable, "unavailable", o.Ready().Error())
	})
	d.server.Handler = d.safely(d.requireTLS(mux))
	d.server.SetKeepAlivesEnabled(false) // the next request may be for the real door
	return d
}
