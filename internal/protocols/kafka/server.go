package kafka

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// drainTime is how long a stop waits for the requests that are under way.
const drainTime = 2 * time.Second

// Options configure a Server.
type Options struct {
	Gateway *gateway.Gateway
	Manage  *manage.Service
	// Brokers returns the host:port of each node that serves the protocol, for a client that has reached this node at an address.
	Brokers func(reached netip.Addr) map[uint64]string
	// Voters returns the nodes that vote in a shard, and those of them that are in sync.
	Voters func(shard string) (all, inSync []uint64)
	// Incarnations returns a number for each shard, which differs from that of a removed shard with the same name.
	Incarnations func() map[string]int
	// Current reports whether this node has the latest users and keys.
	Current    func() bool
	RequireTLS bool
	Log        *slog.Logger // default: nothing is logged
}

// Server serves the connections of a node's port for Kafka.
type Server struct {
	opts     Options
	catalog  *broker.Broker
	incoming *remoting.Handoff

	coordinator atomic.Pointer[coordinator.Coordinator] // nil while this node does not lead the control shard

	anonymous remoting.AnonymousConns
	failures  admission.Failures
	counts    counts
}

// New makes a server. Connections are served once Run runs.
func New(o Options) *Server {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Server{opts: o, catalog: o.Gateway.Catalog(), incoming: remoting.NewHandoff("kafka")}
}

// ServeConn takes a connection, and closes it in the end. TLS has been set up before.
func (s *Server) ServeConn(c net.Conn) { s.incoming.Put(c) }

// Close releases the connections that wait for a Run which has not come.
func (s *Server) Close() error { return s.incoming.Close() }

// Run serves until ctx ends. Then it ends the waits, and lets other requests finish. It is called once.
func (s *Server) Run(ctx context.Context) error {
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var tasks sync.WaitGroup
	tasks.Go(func() { s.coordinate(ctx) })
	defer context.AfterFunc(ctx, func() { _ = s.incoming.Close() })()
	for c, err := s.incoming.Accept(); err == nil; c, err = s.incoming.Accept() {
		tasks.Go(func() { s.serve(ctx, work, c) })
	}
	defer time.AfterFunc(drainTime, abort).Stop()
	tasks.Wait()
	return nil
}

// coordinate runs a coordinator for each term in which this node leads the control shard.
func (s *Server) coordinate(ctx context.Context) {
	for ctx.Err() == nil {
		l := s.catalog.Leader()
		if l.Here {
			s.coordinator.Store(coordinator.New(s.catalog.InTerm(ctx, l.Term), backend{s}, s.opts.Log))
		}
		select {
		case <-l.Changed:
		case <-ctx.Done():
		}
		if c := s.coordinator.Swap(nil); c != nil {
			s.counts.rebalances.Add(c.Stats().Rebalances)
			c.Close()
		}
	}
}
