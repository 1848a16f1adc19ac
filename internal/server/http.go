package server

import (
	"context"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/httpserver"
	"github.com/metaqio/metaq/internal/usecases/monitoring"
)

// refusedEvery is how often a line is logged about refused clients.
const refusedEvery = 10 * time.Second

// openHTTP creates the HTTP server, which gets the HTTP connections of all ports.
func (n *Server) openHTTP() {
	address := ""
	for _, ln := range n.listeners {
		if ln.Name == daemon.ListenerHTTP {
			address = ln.Addr().String()
		}
	}
	n.openAPI()
	log := daemon.Throttle(n.log, refusedEvery)
	n.metrics = monitoring.New(monitoring.Options{
		CertificateExpires: n.certificate.Expires, Links: n.links, Standby: n.standby, GRPC: n.grpc, Kafka: n.kafka, Memory: n.memory, Control: n.broker,
		KafkaTransactions: n.kafkaTransactions, Bindings: n.forwarder.Figures, Capacities: n.capacities,
		Brokers: n.eachBroker, Connections: n.connections, Ready: func() error { return n.http.Readiness() }, Failures: n.failures,
		Protocols: n.frontends.stats, Spool: n.spool.Sample, Repairs: n.repairsOf, Takeover: n.lastTakeover,
		LostAuditCopies: n.auditCopies.Lost.Load,
		History:         func() (diskBytes, errors int64) { return n.history.DiskBytes(), n.history.Errors.Load() },
		Version:         n.opts.Version, Started: n.started, Config: metricsConfig(n.opts.Settings), Log: log,
	})
	n.http = httpserver.New(httpserver.Options{
		Broker: n.broker, Metrics: n.metrics, Version: n.opts.Version, Address: address, Config: httpConfig(n.opts.Settings), Log: log,
		Ready: func() error { return n.host.Ready() }, BrokerAt: n.borrowAt,
		Listener: n.frontends.listeners[admission.HTTP], API: n.api.ServeHTTP, Console: n.api.HasConsole(), Identify: n.api.Identify, Proxies: n.opts.Settings.TrustedProxies,
		Site: func() frontend.Site { return siteOf(n.settings().Settings) },
	})
}

func httpConfig(s daemon.Settings) httpserver.Config {
	return httpserver.Config{Profiling: s.Profiling}
}

func metricsConfig(s daemon.Settings) monitoring.Config {
	return monitoring.Config{MaxLags: s.MetricsMaxLags, Top: s.MetricsTop}
}

// serveClassicAPI implements classic.Options.Admin.API. It looks up the API late, because the classic handler is created first.
func (n *Server) serveClassicAPI(ctx context.Context, by *broker.Caller, request []byte) ([]byte, error) {
	return n.api.ServeClassic(ctx, by, request)
}
