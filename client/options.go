package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/protocol"
	"github.com/metaqio/metaq/message"
)

// Option is a setting of a [Client].
type Option func(*options)

type options struct {
	log       *slog.Logger
	tls       *tls.Config
	dial      func(ctx context.Context, network, addr string) (net.Conn, error)
	timeout   time.Duration
	heartbeat time.Duration
	refresh   time.Duration
	name      string
	namespace string
	access    protocol.Credentials
	observers []Observer
	bodies    BodyStore
	trace     string
	errs      []error
}

// WithLogger has the client log there: what it had to mend by itself, as warnings, and the rest as debug. Default: slog.Default().
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// WithTLS encrypts all connections.
func WithTLS(config *tls.Config) Option { return func(o *options) { o.tls = config } }

// WithDialer makes the connections, for proxies and tests. Default: a net.Dialer's.
func WithDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) Option {
	return func(o *options) { o.dial = dial }
}

// WithTimeout bounds connecting and each single request to a server: default 3 s. What a call does in all is bounded by its context.
func WithTimeout(d time.Duration) Option {
	return func(o *options) { o.positive("WithTimeout", d, &o.timeout) }
}

// WithIntervals sets how often servers hear from us (default 30 s; they forget clients after 120 s) and how often the places of topics
// are asked for (default 30 s; also at once when a send fails).
func WithIntervals(heartbeat, routes time.Duration) Option {
	return func(o *options) {
		o.positive("WithIntervals", heartbeat, &o.heartbeat)
		o.positive("WithIntervals", routes, &o.refresh)
	}
}

// WithName is the last part of the client's id, which administrators see; it must be unique among the members of a group. Default:
// process id and a number.
func WithName(name string) Option { return func(o *options) { o.name = name } }

// WithNamespace puts the names of topics and groups into a namespace, as RocketMQ's clients do: orders is NAMESPACE%orders to the
// servers. Messages come with the names that the application knows.
func WithNamespace(ns string) Option { return func(o *options) { o.namespace = ns } }

// WithCredentials signs all requests for servers with access control.
func WithCredentials(accessKey, secretKey string) Option {
	return func(o *options) { o.access = protocol.Credentials{AccessKey: accessKey, SecretKey: secretKey} }
}

// WithBodyStore keeps bodies that are too large for a message in a store outside of the servers: see [LargeBodies]. Producers and consumers need
// the same one.
func WithBodyStore(s BodyStore) Option { return func(o *options) { o.bodies = s } }

// WithTrace writes what becomes of messages to a trace topic, in the form of RocketMQ's clients, for mqadmin, the dashboard and metaq message trace:
// "" is the servers' own, RMQ_SYS_TRACE_TOPIC. What cannot be written is left out.
func WithTrace(topic string) Option {
	return func(o *options) { o.trace = cmp.Or(topic, message.TopicTrace) }
}

// positive sets a duration that must be more than nothing.
func (o *options) positive(name string, d time.Duration, into *time.Duration) {
	if d <= 0 {
		o.errs = append(o.errs, invalid("%s: %v is not more than 0", name, d))
		return
	}
	*into = d
}

func newOptions(opts []Option) options {
	o := options{
		log: slog.Default(), dial: (&net.Dialer{}).DialContext, timeout: 3 * time.Second, heartbeat: 30 * time.Second, refresh: 30 * time.Second,
		name: strconv.Itoa(os.Getpid()) + "-" + strconv.FormatInt(clients.Add(1), 10),
	}
	for _, set := range opts {
		set(&o)
	}
	if o.name == "" {
		o.errs = append(o.errs, invalid("WithName: the name is empty, so that clients of one machine would pass for the same member"))
	}
	if o.log == nil {
		o.log = slog.New(slog.DiscardHandler)
	}
	return o
}

// clients numbers the clients of a process: their ids differ. Nothing else is shared between them.
var clients atomic.Int64

// wrap gives a topic or group the name that the servers know.
func (o *options) wrap(name string) string {
	if o.namespace == "" || message.IsSystemTopic(name) || message.IsSystemGroup(name) || message.SendForbidden(name) {
		return name
	}
	prefix, rest := splitPrefix(name)
	if strings.HasPrefix(rest, o.namespace+"%") {
		return name
	}
	return prefix + o.namespace + "%" + rest
}

// unwrap is the reverse of wrap.
func (o *options) unwrap(name string) string {
	if o.namespace == "" {
		return name
	}
	prefix, rest := splitPrefix(name)
	return prefix + strings.TrimPrefix(rest, o.namespace+"%")
}

// splitPrefix takes the mark of a retry or dead-letter topic off its name.
func splitPrefix(name string) (prefix, rest string) {
	for _, p := range [...]string{message.RetryPrefix, message.DLQPrefix} {
		if strings.HasPrefix(name, p) {
			return p, name[len(p):]
		}
	}
	return "", name
}
