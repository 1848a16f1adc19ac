package kafka

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka/coordinator"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/kafkatxn"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Options configure a Server.
type Options struct {
	Listener *frontend.Listener
	// Records are those of the control shard, in which the coordinator stores the members of groups.
	Records      *records.Store
	Manage       *manage.Service
	Access       *access.Service
	Transactions *kafkatxn.Service
	// Folder is the node's data folder, and Borrow returns the node's replica of a shard, or nil.
	Folder string
	Borrow func(shard string) (b *broker.Broker, release func())
	// Voters returns the nodes that vote in a shard, and those of them that are in sync.
	Voters func(shard string) (all, inSync []uint64)
	// Incarnations returns a number for each shard, which differs from that of a removed shard with the same name.
	Incarnations func() map[string]int
	// Current reports whether this node has the latest users and keys.
	Current func() bool
	// SyncInterval is the time within which an acknowledged message is on the disk: 0 with sync durability.
	SyncInterval time.Duration
	// OffsetsRetention returns for how long an unused group keeps its offsets; 0 is for ever.
	OffsetsRetention func() time.Duration
	// RequireFormat raises the data format of the control shard.
	RequireFormat func(ctx context.Context, format int) error
	// SessionTimeout is how long a member of the consumer protocol may be silent.
	SessionTimeout time.Duration
}

// Server serves the connections of a node's port for Kafka.
type Server struct {
	opts    Options
	catalog gateway.Catalog
	gateway *gateway.Gateway
	log     *slog.Logger

	coordinator atomic.Pointer[coordinator.Coordinator] // nil while this node does not lead the control shard
	wasCurrent  atomic.Bool                             // see hasOnlyCheckpoint

	anonymous anonymousClients
	starts    startTable
	expiry    expiry
	topicIDs  topicIndex
	counts    counts
}

// New creates a server. Connections are served once Run is called.
func New(o Options) *Server {
	l := o.Listener
	s := &Server{opts: o, catalog: l.Gateway.Catalog(), gateway: l.Gateway, log: l.Log}
	startsOp.Handle(o.Manage, s.findStarts)
	return s
}

// Run implements [frontend.Server].
func (s *Server) Run(ctx context.Context) error {
	var coordination panics.Tasks
	defer coordination.Wait()
	coordination.Go(s.log, func() { s.coordinate(ctx) })
	coordination.Go(s.log, func() { s.expireGroups(ctx) })
	s.opts.Listener.Serve(ctx, func(conn *frontend.Conn) error {
		c := &connection{Conn: conn, server: s}
		defer s.anonymous.addresses.Delete(c)
		return conn.ServeInOrder(ctx, frontend.Framing{HeadBytes: headBytes, Measure: s.measure}, c.answer)
	})
	return nil
}

// coordinate runs a coordinator for each term in which this node leads the control shard.
func (s *Server) coordinate(ctx context.Context) {
	for ctx.Err() == nil {
		l := s.catalog.Leader()
		if l.Here {
			s.coordinator.Store(coordinator.New(s.catalog.InTerm(ctx, l.Term), backend{s}, s.log))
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
