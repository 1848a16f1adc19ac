package monitoring

import (
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

const (
	scrapes    = 8 // requests served at a time; they share what is collected
	scrapeTime = 15 * time.Second
)

// Options are the sources of a node's metrics. Only Ready is required.
type Options struct {
	// Brokers yields the brokers of all shards on this node, each open while it is yielded.
	Brokers iter.Seq[*broker.Broker]
	// Control is the broker of the control shard. It may be nil.
	Control *broker.Broker
	// Connections counts the connections of all ports.
	Connections func() remoting.Stats
	// Protocols counts the connections and sign-ins of each protocol. It may be nil.
	Protocols func() []Protocol
	// GRPC counts the calls and connections of gRPC. It may be nil.
	GRPC GRPC
	// Kafka counts the requests, connections and groups of Kafka's protocol. It may be nil.
	Kafka Kafka
	// KafkaTransactions may be nil.
	KafkaTransactions KafkaTransactions
	// Bindings returns this node's figures of routing. It may be nil.
	Bindings func() []sample.Binding
	// Capacities returns the counts that have a limit. It may be nil.
	Capacities func() []sample.Capacity
	// Ready returns an error if the node is not ready, as /readyz does.
	Ready func() error
	// Failures says why replicas on this node are closed, by shard.
	Failures func() map[string]string
	// Links counts the other nodes that this one hears over TLS, and in plain text. It may be nil.
	Links func() (encrypted, plain int)
	// Standby lists what standby nodes lack of the shards that this node leads. It may be nil.
	Standby func() []sample.Standby
	// Takeover returns the latest takeover. It may be nil.
	Takeover func() sample.Takeover
	// CertificateExpires is when the certificate for clients ends; zero without one from a file.
	CertificateExpires func() time.Time
	// Memory is the budget of the node's requests. It may be nil.
	Memory *memory.Budget
	// Repairs returns what the node has repaired in a shard. It may be nil.
	Repairs func(shard string) []sample.Repair
	// Spool reports the node's spool. It may be nil.
	Spool func() sample.Spool
	// History reports the size of the files with the history of the charts, and the errors of the disk. It may be nil.
	History func() (diskBytes, errors int64)
	// LostAuditCopies counts the events that audit-file or audit-topic has not got. It may be nil.
	LostAuditCopies func() int64
	// Version and Started describe the process.
	Version string
	Started time.Time
	Config  Config
	Log     *slog.Logger
}

// Config has the limits that may change while the server runs.
type Config struct {
	MaxLags int // pairs of group and topic with a lag series
	Top     int // topics, groups or pairs with series of their own in the other metrics
}

// Exporter collects the metrics of one node. It builds the series itself: a registry would hash and sort each of them, which takes several times
// as long.
type Exporter struct {
	opts    Options
	conf    atomic.Pointer[Config]
	handler http.Handler

	mu      sync.Mutex           // guards the following
	process *prometheus.Registry // nil until the first scrape
	scraped time.Time
	busiest map[string]*busiest // of the shards that this node leads
}

// New creates an exporter. It starts no goroutine.
func New(o Options) *Exporter {
	if o.Brokers == nil {
		o.Brokers = slices.Values([]*broker.Broker(nil))
	}
	if o.Connections == nil {
		o.Connections = func() remoting.Stats { return remoting.Stats{} }
	}
	if o.Failures == nil {
		o.Failures = func() map[string]string { return nil }
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	e := &Exporter{opts: o}
	e.Configure(o.Config)
	e.handler = zipQuickly(promhttp.HandlerFor(e, promhttp.HandlerOpts{
		ErrorLog: errorLog{o.Log}, MaxRequestsInFlight: scrapes, CoalesceGather: true, EnableOpenMetrics: true, Timeout: scrapeTime,
	}))
	return e
}

// Configure applies new limits, from the next scrape on.
func (e *Exporter) Configure(c Config) { e.conf.Store(&c) }

// ServeHTTP answers a scrape, as Prometheus text or OpenMetrics.
func (e *Exporter) ServeHTTP(w http.ResponseWriter, r *http.Request) { e.handler.ServeHTTP(w, r) }

type errorLog struct{ log *slog.Logger }

// Println implements promhttp.Logger.
func (l errorLog) Println(v ...any) { l.log.Warn("metrics not served", "error", fmt.Sprint(v...)) }
