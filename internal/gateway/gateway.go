package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/leader"
)

// Options configure a gateway and supply its dependencies.
type Options struct {
	Router *leader.Router
	// Host is this node's address for a shard, which is stored with the messages. It may be nil.
	Host func(shard string) netip.AddrPort
	// Settle waits briefly for all shards to catch up with the control shard's catalog. It may be nil.
	Settle func(context.Context)
	// Spool takes the sends to available topics while no leader is in reach. It may be nil.
	Spool spooled.Keeper
	// MayUseSequences reports whether the cluster has the data format for producers' sequences. Default: it has.
	MayUseSequences func() bool
	Log             *slog.Logger // default: nothing is logged
}

// Gateway opens sessions, and serves those of all nodes at the shards that this node leads. It is safe for concurrent use.
type Gateway struct {
	opts   Options
	router *leader.Router

	logEnds   sync.Map // *logEnd by shard
	sending   identicalSends
	attempts  attempts
	windows   windows
	producers producerIDs

	mu         sync.Mutex // guards the following
	attached   map[attachmentKey]*attachment
	registered chan struct{} // is closed and replaced with each new attachment
}

// New creates a gateway, and adds its operations to the router.
func New(o Options) *Gateway {
	if o.Host == nil {
		o.Host = func(string) netip.AddrPort { return netip.AddrPort{} }
	}
	if o.Settle == nil {
		o.Settle = func(context.Context) {}
	}
	if o.MayUseSequences == nil {
		o.MayUseSequences = func() bool { return true }
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	g := &Gateway{opts: o, router: o.Router, attached: map[attachmentKey]*attachment{}, registered: make(chan struct{})}
	leader.Handle(g.router, attachOp, g.serveAttach)
	handle(g, appendMergedOp, serveAppend)
	handle(g, seekOp, serveSeek)
	handle(g, onePhaseOp, serveOnePhase)
	g.handleTopics()
	g.handleSends()
	g.handleReceives()
	g.handleOffsets()
	g.handleMembers()
	g.handleLite()
	g.handlePartitions()
	return g
}

// Memory is the budget of this node's requests.
func (g *Gateway) Memory() *memory.Budget { return g.router.Memory() }

// none is the input or output of an operation that has none.
type none = struct{}

// handle registers the handler of an operation. The handler gets the session's Caller.
func handle[In, Out any](g *Gateway, op leader.Op[In, Out], run func(context.Context, *broker.Broker, *broker.Caller, In) (Out, error)) {
	leader.Handle(g.router, op, func(ctx context.Context, s leader.Shard, in In) (out Out, err error) {
		c, err := g.callerAt(ctx, s)
		if err != nil {
			return out, err
		}
		return run(ctx, s.Broker, c, in)
	})
}

// call runs an operation of a session at a shard that the client has named.
func call[In, Out any](ctx context.Context, s *Session, op leader.Op[In, Out], shard string, in In) (out Out, err error) {
	to, err := s.target(shard)
	if err != nil {
		return out, err
	}
	return op.Call(ctx, s.router, to, in)
}

func errorOf[T any](_ T, err error) error { return err }
