package server

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/amqp"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/grpcapi"
	"github.com/metaqio/metaq/internal/protocols/httpserver"
	"github.com/metaqio/metaq/internal/protocols/kafka"
	"github.com/metaqio/metaq/internal/protocols/stomp"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/monitoring"
)

// protocols returns the table of the client protocols that are built on package frontend. The classic protocol is not in the table, because
// it has its own event loops.
func (n *Server) protocols() []frontend.Protocol {
	return append([]frontend.Protocol{
		httpserver.Protocol, // has no Open: openHTTP creates this server last, as it reports on all others
		{Name: admission.GRPC, IdleTime: grpcapi.IdleTime, Open: n.openGRPC},
		{Name: admission.Kafka, IdleTime: kafka.IdleTime, Open: n.openKafka},
		{Name: admission.AMQP, IdleTime: amqp.IdleTime, Open: n.openAMQP},
		{Name: admission.STOMP, IdleTime: stomp.IdleTime, HTTPPrefix: stomp.HTTPPrefix, Open: n.openSTOMP},
	}, registeredProtocols...)
}

var registeredProtocols []frontend.Protocol

// Register adds a protocol with a dedicated port to the table of protocols, and declares the protocol's traits and its setting NAME-port.
// Register may only be called during program initialization.
func Register(p frontend.Protocol) {
	admission.DeclareProtocol(p.Name, p.Traits)
	daemon.DeclareListener(p.Name, p.PortHelp)
	registeredProtocols = append(registeredProtocols, p)
}

// ProtocolNames returns the names of all client protocols, the classic protocol first.
func ProtocolNames() []string {
	names := []string{admission.Classic}
	for _, p := range new(Server).protocols() {
		names = append(names, p.Name)
	}
	return names
}

// frontends contains the listeners and servers of the protocols that are built on package frontend.
type frontends struct {
	listeners map[string]*frontend.Listener // by protocol
	servers   []frontend.Server             // the servers to run: all whose port is on, except HTTP
	failures  admission.Failures            // failed sign-ins of all protocols, including the classic one
}

func (n *Server) openProtocols(g *gateway.Gateway) {
	o := frontend.Options{
		Gateway: g, Failures: &n.frontends.failures, RequireTLS: n.requiresTLS(), IdleTimeout: n.opts.Settings.IdleTimeout,
		Endpoints: n.endpoints, Log: daemon.Throttle(n.log, refusedEvery), RefusePlainSecrets: !n.opts.Settings.AllowPlainSecrets,
	}
	n.frontends.listeners = map[string]*frontend.Listener{}
	for _, p := range n.protocols() {
		l := frontend.NewListener(p, o)
		n.frontends.listeners[p.Name], n.closers = l, append(n.closers, l.Close)
		if p.Open == nil {
			continue
		}
		s := p.Open(l)
		if daemon.DedicatedProtocol(p.Name) == "" || n.port(p.Name) != 0 {
			n.frontends.servers = append(n.frontends.servers, s)
		}
	}
}

// run runs all servers until ctx ends. The servers then drain their requests concurrently.
func (f *frontends) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, s := range f.servers {
		g.Go(func() error { return s.Run(ctx) })
	}
	return g.Wait()
}

// stats returns the connection and sign-in counters of each protocol, for [monitoring.Options.Protocols].
func (f *frontends) stats() []monitoring.Protocol {
	failures := f.failures.Counts()
	list := []monitoring.Protocol{{Name: admission.Classic, SignInFailures: failures[admission.Classic]}}
	for _, name := range slices.Sorted(maps.Keys(f.listeners)) {
		s := f.listeners[name].Stats()
		list = append(list, monitoring.Protocol{Name: name, SignInFailures: failures[name], Open: s.Open, Closed: s.Closed, Panics: s.Panics})
	}
	return list
}

// dedicatedListeners returns, by listener name, what takes the connections of each single-protocol port. The result is for
// [remoting.Options.Dedicated].
func (n *Server) dedicatedListeners() map[string]remoting.Dedicated {
	all := map[string]remoting.Dedicated{}
	for _, l := range n.listeners {
		if protocol := daemon.DedicatedProtocol(l.Name); protocol != "" {
			all[l.Name] = n.frontends.listeners[protocol].Dedicated()
		}
	}
	return all
}

// dedicatedPorts returns the port and the advertised address of each protocol that has its own port, for [cluster.Options.Ports].
func (n *Server) dedicatedPorts() map[string]noderecord.ShardRecord {
	ports := map[string]noderecord.ShardRecord{}
	for _, l := range n.listeners {
		if daemon.DedicatedProtocol(l.Name) == l.Name {
			own := noderecord.ShardRecord{Port: n.port(l.Name)}
			own.Advertise, _ = n.opts.Settings.Advertise.Address(l.Name, own.Port)
			ports[l.Name] = own
		}
	}
	return ports
}

// endpoints returns, by node ID, the host:port of a protocol for a client that connected to local. See [frontend.Options.Endpoints].
func (n *Server) endpoints(protocol string, local netip.AddrPort) map[uint64]string {
	if n.cluster == nil {
		own := cluster.Endpoint{ShardRecord: n.dedicatedPorts()[protocol]}
		return map[uint64]string{n.broker.Leader().ID: n.addresses.endpointFor(n.listenerAt(local), own, local.Addr())}
	}
	addresses := map[uint64]string{}
	for id, e := range n.cluster.Endpoints(protocol) {
		addresses[id] = n.addresses.endpointFor(n.listenerAt(local), e, local.Addr())
	}
	return addresses
}

// listenerAt returns the name of the listener that has a local address, or "" for the port of a shard.
func (n *Server) listenerAt(local netip.AddrPort) string {
	for _, l := range n.listeners {
		if frontend.AddrPort(l.Addr()).Port() == local.Port() {
			return l.Name
		}
	}
	return ""
}

// openGRPC creates the gRPC server, which takes connections from all ports.
func (n *Server) openGRPC(l *frontend.Listener) frontend.Server {
	o := grpcapi.Options{Listener: l, Proxies: n.opts.Settings.TrustedProxies}
	// Ignore an advertise rule for all listeners: the endpoints that a gRPC client has named are known to work, and may stand for several
	// nodes.
	if rules := n.opts.Settings.Advertise; rules[daemon.ListenerGRPC] != "" {
		address, _ := rules.Address(daemon.ListenerGRPC, cmp.Or(n.port(daemon.ListenerGRPC), n.port(daemon.ListenerBroker)))
		o.Advertise = func(local netip.AddrPort) string {
			if !n.addresses.advertisesAt(n.listenerAt(local)) {
				return ""
			}
			return address
		}
	}
	n.grpc = grpcapi.New(o)
	return n.grpc
}
