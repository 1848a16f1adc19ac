package server

import (
	"time"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/httpserver"
)

// refusedEvery is how often a line is logged about clients that are turned away.
const refusedEvery = 10 * time.Second

// openHTTP makes the door for HTTP, to which the server of all ports gives the connections that speak it.
func (n *Server) openHTTP() {
	address := ""
	for _, ln := range n.listeners {
		if ln.Name == daemon.ListenerHTTP {
			address = ln.Addr().String()
		}
	}
	n.openAPI()
	n.http = httpserver.New(httpserver.Options{
		Broker: n.broker, Brokers: n.eachBroker, Connections: n.connections, Version: n.opts.Version, Started: n.started,
		Address: address, Config: httpConfig(n.opts.Settings), Log: daemon.Throttle(n.log, refusedEvery),
		Ready: func() error { return n.host.Ready() }, Failures: n.failures, BrokerAt: n.borrowAt,
		API: n.api.ServeHTTP, Nodes: n.api.ServeNode, Console: n.api.HasConsole(),
	})
}

func httpConfig(s daemon.Settings) httpserver.Config {
	return httpserver.Config{MaxLags: s.MetricsMaxLags, Top: s.MetricsTop, Profiling: s.Profiling}
}
