package httpapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/problem"
)

// clientHeader has the address of the client for which a node asks.
const clientHeader = "Metaq-Client"

// errorPages is a console that can tell a reader why the leader does not answer.
type errorPages interface {
	ServeError(http.ResponseWriter, *http.Request, error)
}

// answeredByAnyNode says whether a path has to work while there is no leader, or the lead moves.
func answeredByAnyNode(path string) bool {
	return strings.HasPrefix(path, Prefix+"/cluster") || path == Prefix+descriptionPath
}

// forward has the leader of the control shard answer a request. It is false if that is this node.
func (a *API) forward(w http.ResponseWriter, r *http.Request) bool {
	m := a.opts.Manage
	here, err := m.Reach(r.Context(), m.Control(), func(ctx context.Context, host string) (failed error) {
		if a.dropAbandoned(w, r) {
			return nil
		}
		proxy := httputil.ReverseProxy{
			Rewrite: func(p *httputil.ProxyRequest) {
				p.Out.URL.Scheme, p.Out.URL.Host = "http", host
				p.Out.Header.Set(clientHeader, r.RemoteAddr)
				for _, name := range []string{strangeHostHeader, "Forwarded", "X-Forwarded-Proto"} {
					p.Out.Header[name] = r.Header[name]
				}
			},
			Transport: m.Transport(), ErrorLog: slog.NewLogLogger(a.opts.Log.Handler(), slog.LevelDebug),
			ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { failed = err },
		}
		attempt := r.WithContext(ctx)
		attempt.Body = io.NopCloser(r.Body) // the next one needs it
		proxy.ServeHTTP(longAnswer{w}, attempt)
		return failed
	})
	if err == nil {
		return !here
	}
	if console, ok := a.opts.Console.(errorPages); ok && strings.HasPrefix(r.URL.Path, ConsolePrefix) {
		console.ServeError(w, r, err)
	} else {
		problem.Write(w, err)
	}
	return true
}

// ServeNode serves another node of the cluster, which has proved that it is one.
func (a *API) ServeNode(w http.ResponseWriter, r *http.Request) {
	if client := r.Header.Get(clientHeader); client != "" {
		r.RemoteAddr = client
		a.serve(w, r)
		return
	}
	if !a.dropAbandoned(w, r) {
		a.opts.Manage.ServeCall(w, r)
	}
}
