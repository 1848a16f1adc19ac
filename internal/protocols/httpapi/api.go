package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// Where the API and the console are.
const (
	Prefix        = "/api/v1"
	ConsolePrefix = "/console/"
)

// Options are what the routes call.
type Options struct {
	Router      *leader.Router
	Messaging   *messaging.Service
	Manage      *manage.Service
	Archival    *archival.Service
	Deferred    *deferred.Service
	Imports     *imports.Service
	Topology    *topology.Service
	Browse      *browse.Service
	DeadLetters *deadletters.Service
	Access      *access.Service   // may be nil
	Approval    *approval.Service // may be nil
	Alarms      *alarm.Service    // may be nil
	Limits      *limiting.Service // may be nil
	Spool       *spooling.Service // may be nil
	Backups     *backup.Service   // may be nil

	// Authenticate gives a caller its user and role, by a secret that may be empty. If it is nil, loopback has all rights, and others may look.
	Authenticate func(c *broker.Caller, secret string) error
	// AuthenticateKey makes a caller the user of an access key. It may be nil.
	AuthenticateKey func(c *broker.Caller, user, secret string) error
	// AuthenticateCertificate makes a caller the user whom a client certificate names, if there is one. It may be nil.
	AuthenticateCertificate func(c *broker.Caller, name string)
	// RequiresAuthentication says whether require-authentication is true. It may be nil.
	RequiresAuthentication func() bool
	// Current says whether this node knows the current users and topics. If not, messages go by way of the control shard's leader. It may be nil.
	Current func() bool

	Console http.Handler // may be nil
	History *history.History

	Config  Config
	Version string       // of the program
	Log     *slog.Logger // for what clients can cause at any rate; may be nil
}

// Config is what may change while the API serves.
type Config struct {
	Hosts           []string // names of this server besides localhost; "*" stands for any
	ExternalURL     string   // at which browsers reach the server, possibly through a proxy; may be empty
	MaxMessageBytes int
}

// API is the handler of [Prefix] and [ConsolePrefix].
type API struct {
	opts    Options
	conf    atomic.Pointer[Config]
	mux     func() *http.ServeMux
	origins http.CrossOriginProtection
	streams atomic.Int64 // that are open
}

// New makes the API, and has the router give it the requests that other nodes forward.
func New(o Options) *API {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.History = cmp.Or(o.History, new(history.History))
	a := &API{opts: o}
	a.mux = sync.OnceValue(a.build)
	a.Configure(o.Config)
	leader.Handle(o.Router, forwardOp, func(ctx context.Context, s leader.Shard, r ForwardedRequest) (AnswerPart, error) {
		return r.Serve(ctx, s.Callback, http.HandlerFunc(a.serve))
	})
	return a
}

// Configure puts a configuration into force.
func (a *API) Configure(c Config) { a.conf.Store(&c) }

// HasConsole says whether a console is served.
func (a *API) HasConsole() bool { return a.opts.Console != nil }

// ServeHTTP serves a client.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p := a.checkOrigin(r); p != nil {
		problem.Write(w, p)
		return
	}
	a.inspect(r)
	if rule := a.ruleOf(r); (a.servedHere(rule) || !a.forward(w, r, rule)) && !a.dropAbandoned(w, r, rule) {
		a.serve(w, r)
	}
}

// serve answers a request at this node.
func (a *API) serve(w http.ResponseWriter, r *http.Request) {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // requests without an address share one part of the memory
	held := a.hold(r.Context(), w, from.Addr())
	defer held.memory.Release()
	if a.HasConsole() && strings.HasPrefix(r.URL.Path, ConsolePrefix) {
		a.opts.Console.ServeHTTP(held, r.WithContext(&held.memory))
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	a.mux().ServeHTTP(held, r)
}
