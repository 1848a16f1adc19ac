package conformance

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// replicas is the number of brokers of a replicated shard. The broker with index i has the Raft ID i+1.
const replicas = 3

// network carries Raft's messages between the brokers of a rig, in order for each receiver. A message takes the same encoding as between nodes.
type network struct {
	t       *testing.T
	running sync.WaitGroup

	mu      sync.Mutex // guards the following
	changed sync.Cond
	queued  [replicas][]raftlog.Message
	dead    uint64 // the ID of a broker that is cut off, or 0
	paused  bool
	closed  bool
}

func newNetwork(t *testing.T) *network {
	n := &network{t: t}
	n.changed.L = &n.mu
	return n
}

// update changes the state and wakes the receivers.
func (n *network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	n.changed.Broadcast()
}

func (n *network) send(m raftlog.Message) {
	header, err := m.AppendHeader(nil)
	received, parseErr := raftlog.ParseHeader(header)
	if err = errors.Join(err, parseErr); err != nil {
		n.t.Error(err) // not on the test's goroutine
		return
	}
	for i, frame := range m.Frames {
		received.Frames[i] = bytes.Clone(frame)
	}
	n.update(func() {
		if m.From() != n.dead && m.To() != n.dead {
			n.queued[m.To()-1] = append(n.queued[m.To()-1], received)
		}
	})
}

// kill drops the messages from and to a broker, also those that are queued.
func (n *network) kill(id uint64) {
	n.update(func() {
		n.dead, n.queued[id-1] = id, nil
		for i := range n.queued {
			n.queued[i] = slices.DeleteFunc(n.queued[i], func(m raftlog.Message) bool { return m.From() == id })
		}
	})
}

func (n *network) isDead(id uint64) (dead bool) {
	n.update(func() { dead = n.dead == id })
	return dead
}

// next waits for the messages of a broker; nil when the network is closed.
func (n *network) next(i int) (messages []raftlog.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for !n.closed && (n.paused || len(n.queued[i]) == 0) {
		n.changed.Wait()
	}
	if !n.closed {
		messages, n.queued[i] = n.queued[i], nil
	}
	return messages
}

// connect delivers messages to the brokers until close.
func (n *network) connect(brokers []*broker.Broker) {
	for i, b := range brokers {
		n.running.Go(func() {
			for messages := n.next(i); messages != nil; messages = n.next(i) {
				b.Shard().Receive(messages...)
			}
		})
	}
}

func (n *network) close() {
	n.update(func() { n.closed = true })
	n.running.Wait()
}

// replicate makes the options those of the replica with an index. Only the rig starts elections, so a busy machine changes no leader.
func (r *rig) replicate(o *shard.Options, i int) {
	o.ID, o.Voters, o.Send, o.ElectionTicks = uint64(i+1), []uint64{1, 2, 3}, r.net.send, 1<<20
}

// elect has the replica with the longest log elected, and returns its index when all replicas have caught up.
func (r *rig) elect() (leader int) {
	for i, b := range r.brokers {
		if b.Shard().Log().Tail() > r.brokers[leader].Shard().Log().Tail() {
			leader = i
		}
	}
	r.brokers[leader].Shard().Campaign()
	r.awaitFollowers(r.brokers[leader].Shard())
	return leader
}

// awaitFollowers waits until a replica leads and all have applied its log.
func (r *rig) awaitFollowers(leader *shard.Shard) {
	eventually(r.t, func() bool {
		leader.Tick() // followers learn from heartbeats what is committed
		for _, b := range r.brokers {
			if sh := b.Shard(); !leader.Leads() || sh.Status().InDoubt || sh.Applied() != leader.Log().Tail() {
				return false
			}
		}
		return true
	}, "the replicas have caught up")
}

// moveLead gives the lead from one replica to another, and waits until that one serves.
func (r *rig) moveLead(from, to *broker.Broker, id uint64) {
	if from != to {
		r.awaitFollowers(from.Shard())
		eventually(r.t, func() bool { from.Shard().Tick(); return from.Shard().MoveLead(id) == nil }, "the successor has answered")
	}
	eventually(r.t, func() bool { return to.Leader().Here }, "the leader serves")
}

// changeLeader moves leadership and the protocol server to the second replica, and connects a client. A single node restarts instead.
func (r *rig) changeLeader() *client {
	if len(r.brokers) == 1 {
		return r.restart()
	}
	r.closeServer()
	r.moveLead(r.b, r.brokers[1], 2)
	r.serve(r.brokers[1])
	return r.client()
}

// pauseReplication keeps a replicated shard from committing until resume is called. It does nothing to a single server.
func (r *rig) pauseReplication() (resume func()) {
	r.net.update(func() { r.net.paused = true })
	return func() { r.net.update(func() { r.net.paused = false }) }
}

// powerCut takes down what the disks would keep if all lost power now. The function that it returns restarts on these disks and connects a client.
func (r *rig) powerCut(cfg vfs.CrashCloneCfg) (restart func() *client) {
	disk, followers := r.fs.CrashClone(cfg), make([]*vfs.MemFS, len(r.followers))
	for i, fs := range r.followers {
		followers[i] = fs.CrashClone(cfg)
	}
	return func() *client {
		r.followers = followers
		return r.restartOn(disk)
	}
}

// recoverFrom goes on with an old disk of the first replica as the only member, as `metaq cluster recover` does, and connects a client.
func (r *rig) recoverFrom(disk *vfs.MemFS) *client {
	require.NoError(r.t, shard.Secede(shard.Options{FS: disk, Dir: "shard"}))
	r.followers = nil
	return r.restartOn(disk)
}
