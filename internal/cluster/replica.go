package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/cluster/replication"
	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// ErrMoved ends the Run of a replica that other nodes have taken over.
var ErrMoved = errors.New("the shard has moved to other nodes")

// ErrForked ends the Run of a replica whose shard was recovered by `metaq cluster recover`.
var ErrForked = errors.New("the shard was recovered")

// Replica connects one shard of this node with its other replicas.
//
//	Node.NewReplica → Copy, unless it has data or is a founder → open the shard with Send → Attach → Run → Close
type Replica struct {
	*tasks
	node  *Node
	name  string
	fork  int // see [placement.Shard]
	shard atomic.Pointer[shard.Shard]

	reported raftlog.Loss // belongs to Run
	verdict  verdict      // guarded by Node.mu
	expected int64        // the lowest applied position that a leader has reported to this process; guarded by Node.mu

	mu       sync.Mutex // guards outboxes
	outboxes map[route]*replication.Outbox
}

// NewReplica creates the replica of a shard other than the control shard, whose replica is part of the node.
func (n *Node) NewReplica(name string) *Replica {
	return &Replica{tasks: newTasks(n.life), node: n, name: name, fork: n.ShardRecord(name).Fork, outboxes: map[route]*replication.Outbox{}}
}

// purpose returns the stream purpose for this shard's streams of a kind.
func (r *Replica) purpose(kind string) string {
	switch {
	case r == r.node.control:
		return kind
	case r.fork == 0:
		return kind + "/" + r.name
	}
	return fmt.Sprintf("%s/%s/%d", kind, r.name, r.fork)
}

// Attach gives the replica its shard, and lets other nodes reach it.
func (r *Replica) Attach(s *shard.Shard) {
	r.shard.Store(s)
	s.SetPeerPins(r.peerPins)
	s.SetPeers(func() []shard.Peer { return r.repairPeers(r.state().members()) })
	r.startDiskReports(s)
	r.handle(purposeRepair, r.serveRepair)
	r.handle(purposeRaft, r.receive)
	r.handle(purposeResume, r.serveResume)
	r.handle(purposeRaft+compressed, func(from uint64, c net.Conn) { r.receive(from, compress.Reads(c)) })
	r.handle(purposeResume+compressed, func(to uint64, c net.Conn) { r.serveResume(to, compress.Writes(c)) })
	n := r.node
	defer n.Refresh()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replicas.Store(new(append(slices.Clone(n.attached()), r)))
}

// handle serves streams that end with the replica.
func (r *Replica) handle(kind string, serve func(from uint64, c net.Conn)) {
	r.node.Handle(r.purpose(kind), func(from uint64, c net.Conn) {
		s := wire.Bind(r.life, c)
		r.spawn(func() { serve(from, s) })
	})
}

// Close ends the replica's connections. Then its shard is to be closed.
func (r *Replica) Close() {
	n := r.node
	n.mu.Lock()
	n.replicas.Store(new(slices.DeleteFunc(slices.Clone(n.attached()), func(other *Replica) bool { return other == r })))
	for _, kind := range []string{purposeRaft, purposeResume, purposeRepair, purposeRaft + compressed, purposeResume + compressed} {
		delete(n.handlers, r.purpose(kind))
	}
	n.mu.Unlock()
	n.Refresh()
	r.halt()
}

// halt ends the replica's goroutines. A goroutine that reads entries may own the log's tail while it waits for free disk space.
func (r *Replica) halt() {
	if s := r.shard.Load(); s != nil {
		s.StopWaitingForSpace()
	}
	r.stop()
}

// attached returns the open replicas, the control shard's first.
func (n *Node) attached() []*Replica { return *n.replicas.Load() }

// attachedReplica returns the open replica of a shard, or nil.
func (n *Node) attachedReplica(name string) *Replica {
	for _, r := range n.attached() {
		if r.name == name {
			return r
		}
	}
	return nil
}

// ShardRecord returns this node's record of a shard other than the control shard.
func (n *Node) ShardRecord(name string) noderecord.ShardRecord { return n.record.Load().Shards[name] }

// SaveShardRecord durably replaces this node's record of a shard.
func (n *Node) SaveShardRecord(name string, h noderecord.ShardRecord) error {
	defer n.Refresh()
	return n.commit(func(r *noderecord.Record) {
		shards := map[string]noderecord.ShardRecord{}
		maps.Copy(shards, r.Shards)
		shards[name] = h
		r.Shards = shards
	})
}

// Founds reports whether this node is to create the log of a shard. A node does so at most once, because an empty log has forgotten its
// votes.
func (n *Node) Founds(s *placement.Shard) bool {
	return slices.Contains(s.Founders, n.Self().ID) && n.ShardRecord(s.Name).Epoch < s.Epoch
}

// Wants reports whether this node should have a replica of a shard.
func (n *Node) Wants(name string) bool {
	l := n.opts.Layout()
	s := l.Find(name)
	return s != nil && n.Keeps(l, s)
}

// Keeps reports whether this node should have a replica of shard s under layout l.
func (n *Node) Keeps(l placement.Layout, s *placement.Shard) bool {
	self := n.Self()
	return self.Learner || slices.Contains(s.Nodes, self.Address) || l.IsStandby(self.Address)
}

// Resign transfers leadership of all shards to other nodes, keeps those nodes from transferring it back, and waits until they lead. A node
// calls Resign before it stops.
func (n *Node) Resign(ctx context.Context) {
	n.stopping.Store(true)
	n.publish()
	var all sync.WaitGroup
	for _, r := range n.attached() {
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
