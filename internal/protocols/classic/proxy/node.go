package proxy

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
)

// defaultLeaderWait is longer than an election, and shorter than the 3 s that clients wait.
const defaultLeaderWait = 2 * time.Second

// Options say how a node reaches the leader of a shard, and what the node does without one.
type Options struct {
	// Dial opens a stream to [Node.Accept] of another node. It is set if, and only if, the broker has other replicas.
	Dial func(ctx context.Context, node uint64) (net.Conn, error)
	// Leader is set where the node has no replica of the server's shard, and never names this node. The broker is then any other, and
	// serves nothing.
	Leader func() broker.Leader
	Memory *memory.Budget // of the node's requests; may be nil
	// Spool takes the sends to available topics for Shard, the server's, while no leader is in reach; may be nil.
	Spool spooled.Keeper
	Shard string
	// RefreshRoute reports whether a topic is available, and then brings the name server's route up to this node's replica. It is set for
	// the control shard.
	RefreshRoute func(topic string) bool
	// MaxWait is how long a request waits for a leader, for the answer of one that was replaced, or for the next to settle it; 2 s when zero.
	MaxWait time.Duration
}

// Node is what all proxies of one shard's port on one node share.
type Node struct {
	ctx        context.Context
	b          *broker.Broker
	log        *slog.Logger
	opts       Options
	leaderWait time.Duration
	memory     *memory.Budget // counts the requests that all proxies keep
	running    sync.WaitGroup

	watermark atomic.Int64  // the newest watermark of the leader
	settles   atomic.Uint64 // the last term whose leader is known to settle sends in doubt

	mu      sync.Mutex // guards proxies
	proxies map[*proxy]struct{}
}

// Start makes a node, which follows the leader until ctx ends.
func Start(ctx context.Context, b *broker.Broker, log *slog.Logger, o Options) *Node {
	n := &Node{
		ctx: ctx, b: b, log: log, opts: o,
		leaderWait: cmp.Or(o.MaxWait, defaultLeaderWait), memory: cmp.Or(o.Memory, memory.New(memory.DefaultLimit)), proxies: map[*proxy]struct{}{},
	}
	if o.Leader == nil {
		n.opts.Leader = b.Leader
	}
	n.running.Go(n.follow)
	n.running.Go(func() { n.trackWatermark(o.Leader == nil) })
	return n
}

// Wait returns when the node's goroutines have stopped, after its context has ended.
func (n *Node) Wait() { n.running.Wait() }

// follow tells all proxies of each change of leader, until the node stops.
func (n *Node) follow() {
	for {
		changed := n.opts.Leader().Changed
		n.mu.Lock()
		for p := range n.proxies {
			p.advanceSoon()
		}
		n.mu.Unlock()
		select {
		case <-changed:
		case <-n.ctx.Done():
			return
		}
	}
}
