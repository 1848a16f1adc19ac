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
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/transport/secrecy"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/backup"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/checklist"
	"github.com/metaqio/metaq/internal/usecases/confirm"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/limiting"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// URL prefixes of the API and the console.
const (
	Prefix        = "/api/v1"
	ConsolePrefix = "/console/"
)

// Options are the services and hooks that the routes call.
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
	Routing     *routing.Service
	Queues      *queues.Service
	Access      *access.Service   // may be nil
	Approval    *approval.Service // may be nil
	Alarms      *alarm.Service    // may be nil
	Limits      *limiting.Service // may be nil
	Spool       *spooling.Service // may be nil
	Backups     *backup.Service   // may be nil
	Checklist   *checklist.Service

	// Authenticate sets a caller's user and role from a secret, which may be empty. If Authenticate is nil, loopback clients have all
	// rights and other clients may only view.
	Authenticate func(c *broker.Caller, secret string) error
	// AuthenticateKey makes a caller the user of an access key. It may be nil.
	AuthenticateKey func(c *broker.Caller, user, secret string) error
	// AuthenticateSignature makes a caller the user whose key has signed a request. It may be nil.
	AuthenticateSignature func(ctx context.Context, c *broker.Caller, s *secrecy.Signature) error
	// AuthenticateCertificate makes a caller the user whom a client certificate names, if there is one. It may be nil.
	AuthenticateCertificate func(c *broker.Caller, name string)
	// RequiresAuthentication reports whether require-authentication is true. It may be nil.
	RequiresAuthentication func() bool
	// Current reports whether this node's replica of users and topics is up to date. If not, messaging requests are forwarded to the
	// control shard's leader. It may be nil.
	Current func() bool

	Console http.Handler // may be nil
	History *history.History

	Config  Config
	Version string       // the version of the program
	Log     *slog.Logger // for events that clients can trigger at any rate; may be nil
}

// Config has the settings that can change while the API is running.
type Config struct {
	frontend.Site
	MaxMessageBytes int
}

// API is the handler of [Prefix] and [ConsolePrefix].
type API struct {
	opts                Options
	conf                atomic.Pointer[Config]
	mux                 func() *http.ServeMux
	origins             http.CrossOriginProtection
	once, messagingOnce confirm.Once
	streams             atomic.Int64 // the number of open streams
}

// New creates the API, and registers it with the router for requests that other nodes forward.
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

// Configure applies a new configuration.
func (a *API) Configure(c Config) { a.conf.Store(&c) }

// HasConsole reports whether a console is served.
func (a *API) HasConsole() bool { return a.opts.Console != nil }

// ServeHTTP serves a request that a client has sent directly to this node.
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
	budgeted := a.newBudgetedWriter(r.Context(), w, from.Addr())
	defer budgeted.memory.Release()
	if a.HasConsole() && strings.HasPrefix(r.URL.Path, ConsolePrefix) {
		a.opts.Console.ServeHTTP(budgeted, r.WithContext(&budgeted.memory))
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	r, err := withSignature(r)
	if err != nil {
		problem.Write(w, err)
		return
	}
	a.mux().ServeHTTP(budgeted, r)
}
