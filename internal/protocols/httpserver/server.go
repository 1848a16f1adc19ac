package httpserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/transport/proxies"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Limits of a connection. Metrics clients are nearby and send small requests, so a slower client only ties up a connection.
const (
	headerTime  = 5 * time.Second  // to read the request's header
	requestTime = 30 * time.Second // to read the whole request
	answerTime  = 30 * time.Second // to write the response; a profile gets its own duration in addition
	maxHeader   = 16 << 10
	waitTime    = 250 * time.Millisecond // after which a stop ends the contexts of requests: streams and long polls would go on
)

// Protocol describes HTTP in the server's table of protocols.
var Protocol = frontend.Protocol{Name: admission.HTTP, IdleTime: 2 * time.Minute, HasOwnSignInTimeout: true}

var errStopping = refusal.New(refusal.Unavailable, "the server is shutting down")

// Options configure the HTTP server.
type Options struct {
	// Listener supplies the connections. The default listener requires neither a sign-in nor TLS.
	Listener *frontend.Listener
	Broker   *broker.Broker
	// Metrics serves /metrics.
	Metrics http.Handler
	// BrokerAt returns the broker of the shard that has a port, and a function that releases the broker. The broker is nil if this node has
	// no replica of the shard. By default, Broker serves all ports.
	BrokerAt func(port int) (b *broker.Broker, release func())
	// Ready returns an error if the node's other shards are not ready. It may be nil.
	Ready func() error
	// Version is the version of the program.
	Version string
	// Address is the address of the dedicated HTTP port, for error messages. It is empty if that port is disabled.
	Address string
	// Proxies may name their clients in X-Forwarded-For.
	Proxies proxies.Trusted
	// API serves /api/ and, if Console is set, /console/. It may be nil.
	API     http.HandlerFunc
	Console bool
	// Site returns the names of the server. It may be nil.
	Site func() frontend.Site
	// Identify returns the caller of a request. It may be nil.
	Identify func(*http.Request) (*broker.Caller, error)
	Config   Config
	Log      *slog.Logger
}

// Config has the settings that can change while the server is running.
type Config struct {
	Profiling bool // /debug/pprof is served
}

// Server is a node's HTTP server: probes, metrics and profiles, and the mounted API and console.
type Server struct {
	opts   Options
	log    *slog.Logger
	conf   atomic.Pointer[Config]
	conns  *frontend.Listener
	server *http.Server

	open sync.Map // *frontend.Conn by net.Conn
}

// New creates an HTTP server. Connections are served once Run is called.
func New(o Options) *Server {
	d := &Server{opts: o, log: o.Log, conns: o.Listener}
	if d.log == nil {
		d.log = slog.New(slog.DiscardHandler)
	}
	if d.conns == nil {
		d.conns = frontend.NewListener(Protocol, frontend.Options{Log: d.log})
	}
	if o.Site == nil {
		d.opts.Site = func() frontend.Site { return frontend.Site{Hosts: []string{"*"}} }
	}
	d.Configure(o.Config)
	d.server = &http.Server{
		Handler: d.routes(), ReadHeaderTimeout: headerTime, ReadTimeout: requestTime, WriteTimeout: answerTime, IdleTimeout: d.conns.IdleTime(),
		MaxHeaderBytes: maxHeader, ConnState: d.connChanged,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return d.trackConn(remoting.WithConn(ctx, c), c)
		},
		ErrorLog: slog.NewLogLogger(d.log.Handler(), slog.LevelDebug), // broken requests of strangers: of no interest to an operator
	}
	return d
}

// Configure applies a new configuration.
func (d *Server) Configure(c Config) { d.conf.Store(&c) }

// ServeConn hands over a connection that begins with an HTTP/1 request, and returns once the server has accepted it. The server closes the
// connection: immediately, if Run has ended.
func (d *Server) ServeConn(c net.Conn) { d.conns.Put(c) }

// Run serves connections until ctx ends, and then gives requests in progress a short time to finish. Run must be called only once.
func (d *Server) Run(ctx context.Context) error {
	requests, interrupt := context.WithCancelCause(context.WithoutCancel(ctx))
	defer interrupt(errStopping)
	d.server.BaseContext = func(net.Listener) context.Context { return requests }
	ended := make(chan error, 1)
	go func() { ended <- d.server.Serve(d.conns) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	defer time.AfterFunc(waitTime, func() { interrupt(errStopping) }).Stop()
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), frontend.ShutdownTimeout)
	defer cancel()
	if d.server.Shutdown(stop) != nil {
		_ = d.server.Close() // who has not taken its answer by now does not get it
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
