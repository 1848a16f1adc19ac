package leader

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Options say which shards a router reaches.
type Options struct {
	Control *broker.Broker // this node's broker of the control shard
	Cluster *Cluster       // nil for a single server
	Memory  *memory.Budget // of this node's requests; may be nil
	Log     *slog.Logger   // may be nil
}

// Cluster is what a router needs to know of the other shards and nodes.
type Cluster struct {
	Shards func() []string // the control shard first
	Leader func(shard string) broker.Leader
	Borrow func(shard string) (b *broker.Broker, release func()) // this node's broker, or nil
	// Dial opens an authenticated stream to [Router.Accept] of another node.
	Dial func(ctx context.Context, node uint64) (net.Conn, error)
}

// Router carries operations to leaders, and serves those of other nodes. It is safe for concurrent use.
type Router struct {
	opts     Options
	handlers map[string]handler // complete before the first call
	gaveUp   sync.Map           // by shard: when a call last waited in vain for a leader

	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex // guards dials
	dials map[uint64]*dial
}

// New creates a router. Operations are added with [Handle].
func New(o Options) *Router {
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	o.Memory = cmp.Or(o.Memory, memory.New(memory.DefaultLimit))
	r := &Router{opts: o, handlers: map[string]handler{}, dials: map[uint64]*dial{}}
	r.life, r.end = context.WithCancel(context.Background())
	return r
}

// Interrupt closes all connections, which ends the calls between nodes. From then on no call waits for a leader. It does not block.
func (r *Router) Interrupt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end()
}

// Close is Interrupt, and waits for the operations of other nodes to end. It may be called twice.
func (r *Router) Close() error {
	r.Interrupt()
	r.running.Wait()
	return nil
}

// Clustered reports whether the server is a node of a cluster.
func (r *Router) Clustered() bool { return r.opts.Cluster != nil }

// Catalog is this node's broker of the control shard, which knows all topics and groups. It may be a follower.
func (r *Router) Catalog() *broker.Broker { return r.opts.Control }

// Memory is the budget of this node's requests.
func (r *Router) Memory() *memory.Budget { return r.opts.Memory }

// Control returns the name of the control shard, whose log has the cluster-wide state.
func (r *Router) Control() string { return r.opts.Control.Config().Name }

// Shards names all shards, the control shard first.
func (r *Router) Shards() []string {
	if !r.Clustered() {
		return []string{r.Control()}
	}
	return r.opts.Cluster.Shards()
}

// ShardsWithLeader returns the shards that have a leader, or all shards if none has a leader.
func (r *Router) ShardsWithLeader() []string { return r.FilterWithLeader(r.Shards()) }

// FilterWithLeader returns the shards among all that have a leader, or the whole list if none has a leader.
func (r *Router) FilterWithLeader(all []string) []string {
	if some := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return r.Leader(name).ID == 0 }); len(some) > 0 {
		return some
	}
	return all
}

// maxListed bounds the shards that an error names.
const maxListed = 16

// Resolve checks the name of a shard that a client has given. "" names the only one.
func (r *Router) Resolve(shard string) (string, error) {
	switch all := r.Shards(); {
	case shard == "" && len(all) == 1:
		return all[0], nil
	case !slices.Contains(all, shard) && len(all) > maxListed:
		return "", refusal.New(refusal.NotFound, "there is no shard %.100q: `metaq cluster status` lists them", shard)
	case !slices.Contains(all, shard):
		return "", refusal.New(refusal.NotFound, "there is no shard %.100q, only %s", shard, strings.Join(all, ", "))
	}
	return shard, nil
}

// Leader returns the leader of a shard, as far as this node knows.
func (r *Router) Leader(shard string) broker.Leader {
	if !r.Clustered() {
		return r.opts.Control.Leader()
	}
	return r.opts.Cluster.Leader(shard)
}

func (r *Router) borrow(shard string) (b *broker.Broker, release func()) {
	if !r.Clustered() {
		return r.opts.Control, func() {}
	}
	return r.opts.Cluster.Borrow(shard)
}
