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

// Limits of a connection. Whoever asks for metrics is near and asks for little; slower ones hold a connection for nothing.
const (
	headerTime  = 5 * time.Second  // until the request's header is there
	requestTime = 30 * time.Second // until all of the request is there
	answerTime  = 30 * time.Second // until the answer is taken; profiles get their own duration on top
	maxHeader   = 16 << 10
	waitTime    = 250 * time.Millisecond // after which a stop ends the contexts of requests: streams and long polls would go on
)

// Protocol is the row of HTTP in the table of protocols.
var Protocol = frontend.Protocol{Name: admission.HTTP, IdleTime: 2 * time.Minute, OwnSignInTime: true}

var errStopping = refusal.New(refusal.Unavailable, "the server is shutting down")

// Options say what a door tells about.
type Options struct {
	// Listener has the connections. Default: one without a sign-in and without TLS being required.
	Listener *frontend.Listener
	Broker   *broker.Broker
	// Metrics serves /metrics.
	Metrics http.Handler
	// BrokerAt lends the broker of the shard that has a port; nil if that has no replica here. Default: Broker has all ports.
	BrokerAt func(port int) (b *broker.Broker, release func())
	// Ready says why the node's other shards are not ready; may be nil.
	Ready func() error
	// Version is that of the program.
	Version string
	// Address is where HTTP is served by convention, named in errors; empty when that port is off.
	Address string
	// Proxies may name their clients in X-Forwarded-For.
	Proxies proxies.Trusted
	// API serves /api/ and, if Console is set, /console/. It may be nil.
	API     http.HandlerFunc
	Console bool
	// Identify says who makes a request. It may be nil.
	Identify func(*http.Request) (*broker.Caller, error)
	Config   Config
	Log      *slog.Logger
}

// Config is what may change while a door serves.
type Config struct {
	Profiling bool // /debug/pprof is served
}

// Door serves HTTP.
type Door struct {
	opts   Options
	log    *slog.Logger
	conf   atomic.Pointer[Config]
	conns  *frontend.Listener
	server *http.Server

	open sync.Map // *frontend.Conn by net.Conn
}

// New makes a door. Connections are served once Run runs.
func New(o Options) *Door {
	d := &Door{opts: o, log: o.Log, conns: o.Listener}
	if d.log == nil {
		d.log = slog.New(slog.DiscardHandler)
	}
	if d.conns == nil {
		d.conns = frontend.NewListener(Protocol, frontend.Options{Log: d.log})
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

// Configure puts a configuration into force.
func (d *Door) Configure(c Config) { d.conf.Store(&c) }

// ServeConn serves a connection that begins with an HTTP/1 request. It is closed in the end, at once when Run has ended.
// It returns when the connection is taken.
func (d *Door) ServeConn(c net.Conn) { d.conns.Put(c) }

// Run serves connections until ctx ends; requests under way get a moment to finish. It is called once.
func (d *Door) Run(ctx context.Context) error {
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
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), frontend.DrainTime)
	defer cancel()
	if d.server.Shutdown(stop) != nil {
		_ = d.server.Close() // who has not taken its answer by now does not get it
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
