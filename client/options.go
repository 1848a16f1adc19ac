package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/internal/cluster"
	"github.com/metaqio/metaq/client/internal/namespace"
	"github.com/metaqio/metaq/message"
)

// Option configures a [Client].
type Option func(*options)

// options contains the settings of a Client. errs collects the errors of invalid options, which New returns.
type options struct {
	log         *slog.Logger
	tls         *tls.Config
	dial        func(ctx context.Context, network, addr string) (net.Conn, error)
	timeout     time.Duration
	heartbeat   time.Duration
	refresh     time.Duration
	name        string
	ns          namespace.Name
	credentials *cluster.Credentials
	observers   []Observer
	bodies      BodyStore
	traceTopic  string
	errs        []error
}

// WithLogger sets the logger. The client logs problems as warnings or errors, reassigned queues and offset resets at info level, and
// details at debug level. A nil logger discards everything. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// WithTLS encrypts all connections.
func WithTLS(config *tls.Config) Option { return func(o *options) { o.tls = config } }

// WithDialer sets the function that opens connections, for proxies and tests. Default: a net.Dialer.
func WithDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) Option {
	return func(o *options) { o.dial = dial }
}

// WithTimeout limits the time for connecting and for each single request. Default: 3 s. The total time of a call is limited by its context.
func WithTimeout(d time.Duration) Option {
	return func(o *options) { o.timeout = requirePositive(&o.errs, "WithTimeout", d) }
}

// WithIntervals sets how often heartbeats are sent and how often topic routes are refreshed. Both default to 30 s. Servers forget a client
// after 120 s without a heartbeat. Routes are also refreshed at once when a send fails.
func WithIntervals(heartbeat, routes time.Duration) Option {
	return func(o *options) {
		o.heartbeat = requirePositive(&o.errs, "WithIntervals", heartbeat)
		o.refresh = requirePositive(&o.errs, "WithIntervals", routes)
	}
}

// WithName sets the last part of the client ID, which administrators see. It must be unique among the members of a group. Default: the
// process ID and a number.
func WithName(name string) Option { return func(o *options) { o.name = name } }

// WithNamespace prefixes topic and group names with a namespace, as RocketMQ's clients do: the servers see the topic "orders" as
// "NAMESPACE%orders". Received messages have the names without the prefix.
func WithNamespace(ns string) Option { return func(o *options) { o.ns = namespace.Name(ns) } }

// WithCredentials signs all requests for servers with access control. The access key is the user's name. See also [Client.SetCredentials].
func WithCredentials(accessKey, secretKey string) Option {
	return func(o *options) { o.credentials.Set(accessKey, secretKey) }
}

// WithBodyStore stores oversized bodies outside the servers; see [LargeBodies]. Producers and consumers must use the same store.
func WithBodyStore(s BodyStore) Option { return func(o *options) { o.bodies = s } }

// WithTrace writes message trace events to a topic, in the format of RocketMQ's clients, for mqadmin, the dashboard and `metaq message
// trace`. An empty topic means RMQ_SYS_TRACE_TOPIC. Events that cannot be written are dropped.
func WithTrace(topic string) Option {
	return func(o *options) { o.traceTopic = cmp.Or(topic, message.TopicTrace) }
}

// requirePositive returns v. If v is zero or negative, it also appends an error that names the option to errs.
func requirePositive[T ~int | ~int64](errs *[]error, option string, v T) T {
	if v <= 0 {
		*errs = append(*errs, invalidErrorf("%s: %v is not more than 0", option, v))
	}
	return v
}

func newOptions(opts []Option) options {
	o := options{
		log: slog.Default(), dial: (&net.Dialer{}).DialContext, timeout: 3 * time.Second, heartbeat: 30 * time.Second, refresh: 30 * time.Second,
		name: strconv.Itoa(os.Getpid()) + "-" + strconv.FormatInt(clientsCreated.Add(1), 10), credentials: new(cluster.Credentials),
	}
	for _, set := range opts {
		set(&o)
	}
	if o.name == "" {
		o.errs = append(o.errs, invalidErrorf("WithName: the name is empty, so that clients of one machine would pass for the same member"))
	}
	if o.log == nil {
		o.log = slog.New(slog.DiscardHandler)
	}
	return o
}

// clientsCreated counts the clients that this process has created, so that each gets a different default name.
var clientsCreated atomic.Int64
