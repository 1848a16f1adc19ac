package cluster

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/raftlog"
	"github.com/metaqio/metaq/internal/shard"
)

// ErrMoved ends the Run of a replica that other nodes have taken over.
var ErrMoved = errors.New("the shard has moved to other nodes")

// Replica connects one shard of this node with its other replicas.
//
//	Node.NewReplica → Copy, unless it has data or is a founder → open the shard with Send → Attach → Run → Close
type Replica struct {
	*tasks
	node  *Node
	name  string
	shard atomic.Pointer[shard.Shard]

	reported raftlog.Loss // belongs to Run

	mu       sync.Mutex // guards outboxes
	outboxes map[route]*outbox
}

// NewReplica makes the replica of a shard. That of the control shard is part of the node.
func (n *Node) NewReplica(name string) *Replica {
	return &Replica{tasks: newTasks(n.life), node: n, name: name, outboxes: map[route]*outbox{}}
}

// purpose is that of this shard's streams of a kind.
func (r *Replica) purpose(kind string) string {
	if r == r.node.control {
		return kind
	}
	return kind + "/" + r.name
}

// Attach gives the replica its shard, and lets other nodes reach it.
func (r *Replica) Attach(s *shard.Shard) {
	r.shard.Store(s)
	r.handle(purposeRaft, r.receive)
	r.handle(purposeSnapshot, r.serveSnapshot)
	r.handle(purposeResume, r.serveResume)
	if n := r.node; r != n.control {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.replicas[r.name] = r
	}
}

// handle serves streams that end with the replica.
func (r *Replica) handle(kind string, serve func(from uint64, c net.Conn)) {
	r.node.Handle(r.purpose(kind), func(from uint64, c net.Conn) {
		s := &stream{Conn: c, release: context.AfterFunc(r.life, func() { c.Close() })}
		r.spawn(func() { serve(from, s) })
	})
}

// Close ends the replica's connections. Then its shard is to be closed.
func (r *Replica) Close() {
	n := r.node
	n.mu.Lock()
	delete(n.replicas, r.name)
	delete(n.handlers, r.purpose(purposeRaft))
	delete(n.handlers, r.purpose(purposeSnapshot))
	delete(n.handlers, r.purpose(purposeResume))
	n.mu.Unlock()
	r.halt()
}

// halt ends the goroutines. One that reads entries may hold the tail, and wait for room on the disk.
func (r *Replica) halt() {
	if s := r.shard.Load(); s != nil {
		s.Hurry()
	}
	r.stop()
}

// others are the replicas besides that of the control shard.
func (n *Node) others() []*Replica {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.replicas))
}

// Holding is what this node has noted of a shard besides the control shard.
func (n *Node) Holding(name string) Holding { return n.record.Load().Shards[name] }

// Hold replaces that, durably.
func (n *Node) Hold(name string, h Holding) error {
	return n.commit(func(r *Record) {
		shards := map[string]Holding{}
		maps.Copy(shards, r.Shards)
		shards[name] = h
		r.Shards = shards
	})
}

// Founds says whether this node is to begin the log of a shard. It does so once at most: an empty log has forgotten votes.
func (n *Node) Founds(name string) bool {
	s := n.opts.Layout().Find(name)
	return s != nil && slices.Contains(s.Founders, n.Self().ID) && n.Holding(name).Epoch < s.Epoch
}

// Wants says whether this node should have a replica of a shard.
func (n *Node) Wants(name string) bool {
	s, self := n.opts.Layout().Find(name), n.Self()
	return s != nil && (self.Learner || slices.Contains(s.Nodes, self.Address))
}

// Resign returns when other nodes lead the shards that this one led, and keeps them from giving a lead back. It is for a node that stops.
func (n *Node) Resign(ctx context.Context) {
	n.stopping.Store(true)
	n.publish()
	var all sync.WaitGroup
	for _, r := range append(n.others(), n.control) {
		if s := r.shard.Load(); s.Status().Leader == n.Self().ID {
			all.Go(func() {
				if err := s.Resign(ctx); err != nil {
					n.opts.Log.Warn("the lead was not handed over before the stop", "shard", r.name, "error", err)
				} else {
					n.opts.Log.Info("the lead was handed over before the stop", "shard", r.name)
				}
			})
		}
	}
	all.Wait()
}
