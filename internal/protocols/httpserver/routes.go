package httpserver

import (
	"fmt"
	"html/template"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

const (
	profilePath = "/debug/pprof/"
	consolePath = "/console/"
)

// pages lists the endpoints for the index page.
var pages = []struct{ Path, Help string }{
	{"/metrics", "metrics for Prometheus"},
	{"/healthz", "200 while the process lives and its control shard has not failed"},
	{"/readyz", "200 while sends are accepted and the node has caught up"},
	{transactionsPath, "transactions that nobody has decided yet, as JSON"},
	{timersPath, "messages that wait for their time, as JSON"},
	{profilePath, "profiles, for clients on this machine, when the setting profiling is on"},
	{"/api/v1/openapi.json", "the description of the HTTP API"},
}

func (d *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/{$}", getOnly(d.index))
	mux.Handle("/metrics", getOnly(d.metrics))
	mux.Handle("/healthz", getOnly(d.health))
	mux.Handle("/readyz", getOnly(d.ready))
	mux.Handle(transactionsPath, getOnly(d.restricted(d.ofShard(d.transactions))))
	mux.Handle(timersPath, getOnly(d.restricted(d.ofShard(d.timers))))
	mux.Handle(profilePath, http.HandlerFunc(d.profiles))
	mux.HandleFunc("/", d.unknown)
	if d.opts.API != nil {
		mux.Handle("/api/", d.opts.API)
	}
	if d.opts.Console {
		mux.Handle(consolePath, d.opts.API)
	}
	return d.recoverPanics(d.refusePlainSecrets(d.trustProxies(d.boundAnonymous(d.requireTLS(mux)))))
}

// recoverPanics answers 500 when a handler panics, and logs it.
func (d *Server) recoverPanics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			switch p := recover(); p {
			case nil:
			case http.ErrAbortHandler:
				panic(p)
			default:
				d.conns.ReportPanic(p)
				fail(w, http.StatusInternalServerError, "internal", "serving the request failed; the server's log says why")
			}
		}()
		next.ServeHTTP(w, r)
	})
}

// getOnly wraps a handler so that it accepts only GET and HEAD.
func getOnly(serve http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			fail(w, http.StatusMethodNotAllowed, "method-not-allowed", fmt.Sprintf("%s is read with GET or HEAD", r.URL.Path))
			return
		}
		serve(w, r)
	})
}

func (d *Server) health(w http.ResponseWriter, _ *http.Request) {
	writeState(w, d.opts.Broker.Shard().Failure())
}

func (d *Server) ready(w http.ResponseWriter, _ *http.Request) { writeState(w, d.Readiness()) }

// Readiness returns nil if the server is ready, and otherwise the reason.
func (d *Server) Readiness() (err error) {
	if d.opts.Broker != nil {
		err = d.opts.Broker.Ready()
	}
	if err == nil && d.opts.Ready != nil {
		err = d.opts.Ready()
	}
	return err
}

func (d *Server) unknown(w http.ResponseWriter, r *http.Request) {
	var paths []string
	for _, p := range pages {
		paths = append(paths, p.Path)
	}
	where := ""
	if d.opts.Address != "" {
		where = ", by convention at " + d.opts.Address
	}
	fail(w, http.StatusNotFound, "not-found",
		fmt.Sprintf("there is no %.100q here; HTTP serves %s on every port%s", r.URL.Path, strings.Join(paths, ", "), where))
}

var indexPage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>MetaQ {{.Shard}}</title></head>
<body><h1>MetaQ {{.Version}}</h1><p>Shard {{.Shard}} of cluster {{.Cluster}}.</p>
<dl>{{range .Pages}}<dt><a href="{{.Path}}">{{.Path}}</a></dt><dd>{{.Help}}</dd>{{end}}</dl>
</body></html>
`))

func (d *Server) index(w http.ResponseWriter, r *http.Request) {
	if d.opts.Console && strings.Contains(r.Header.Get("Accept"), "text/html") {
		http.Redirect(w, r, consolePath, http.StatusFound)
		return
	}
	if !d.admitIfRequired(w, r, admission.View) {
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	c := d.opts.Broker.Config()
	err := indexPage.Execute(w, map[string]any{"Version": d.opts.Version, "Shard": c.Name, "Cluster": c.Cluster, "Pages": pages})
	if err != nil {
		d.log.Debug("page not written", "error", err)
	}
}

// profiles serves runtime profiles. Profiles reveal memory contents, so only local clients get them.
func (d *Server) profiles(w http.ResponseWriter, r *http.Request) {
	if !d.admitIfRequired(w, r, admission.Configure) {
		return
	}
	if !d.conf.Load().Profiling {
		fail(w, http.StatusNotFound, "not-found", "profiles are off; the setting profiling turns them on, also while the server runs (SIGHUP)")
		return
	}
	if !local(r) {
		fail(w, http.StatusForbidden, "forbidden", "profiles are only for clients on the same machine, by a loopback address or localhost")
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	switch strings.TrimPrefix(r.URL.Path, profilePath) {
	case "cmdline":
		pprof.Cmdline(w, r)
	case "profile":
		pprof.Profile(w, r)
	case "symbol":
		pprof.Symbol(w, r)
	case "trace":
		pprof.Trace(w, r)
	default:
		pprof.Index(w, r)
	}
}

// local reports whether a request comes from this machine and is addressed to it. The second check defeats DNS rebinding by a web page.
func local(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !from.Addr().Unmap().IsLoopback() {
		return false
	}
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	if strings.EqualFold(host, "localhost") {
		return true
	}
	to, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && to.Unmap().IsLoopback()
}

// callerOf returns the caller of a request.
func callerOf(r *http.Request) *broker.Caller {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // none where the listener is not TCP
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, Addr: from}}
}
