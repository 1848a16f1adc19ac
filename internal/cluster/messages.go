package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/internal/cluster/replication"
	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// route names a connection. Heartbeats have their own, so that they never wait behind frames.
type route struct {
	to         uint64
	purpose    string // default purposeRaft
	heartbeats bool
}

// Send queues a message for another replica, or drops it. It does not block.
func (r *Replica) Send(m raftlog.Message) { r.send(route{to: m.To(), heartbeats: m.IsHeartbeat()}, m) }

func (r *Replica) send(way route, m raftlog.Message) {
	r.mu.Lock()
	o, known := r.outboxes[way]
	if !known {
		o = replication.NewOutbox()
		r.outboxes[way] = o
	}
	r.mu.Unlock()
	if !known {
		r.spawn(func() { o.Deliver(r.life, r.destination(way)) })
	}
	o.Put(m)
}

// destination tells the outbox of a route how to reach its node.
func (r *Replica) destination(way route) replication.Destination {
	n, kind := r.node, cmp.Or(way.purpose, purposeRaft)
	return replication.Destination{
		Far: func() bool { return kind == purposeRaft && !way.heartbeats && n.inOtherRegion(way.to) },
		Dial: func(ctx context.Context, far bool) (net.Conn, error) {
			if !far {
				return n.Dial(ctx, way.to, r.purpose(kind))
			}
			c, err := n.Dial(ctx, way.to, r.purpose(kind+compressed))
			if err != nil {
				return nil, err
			}
			return compress.Writes(c), nil // it has no offerer, so no sender compresses
		},
		Watch: func() func() bool { return n.hearsSameProcess(way.to) },
		Dropped: func(err error) {
			n.opts.Throttled.Debug("messages for a node are dropped", "node", way.to, "error", err)
		},
	}
}

// hearsSameProcess returns a function that reports whether states still arrive from the process that now runs as node id.
func (n *Node) hearsSameProcess(id uint64) func() bool {
	first := n.view.Load().peers[id].state
	return func() bool {
		now := n.view.Load().peers[id].state
		return first != nil && now != nil && now.Process == first.Process
	}
}

// receive gives the messages of a stream to the shard.
func (r *Replica) receive(from uint64, c net.Conn) {
	n := r.node
	n.logInvalid(c, n.source(from, c).ReceiveMessages(r.life, r.shard.Load(), n.Self().ID))
}

// source describes a stream that another node has opened.
func (n *Node) source(id uint64, c net.Conn) replication.Source {
	return replication.Source{Node: id, Conn: c, Heard: func() bool { return n.view.Load().peers[id].state != nil }}
}

// logInvalid logs the error that has ended a stream, if the cause is an invalid message.
func (n *Node) logInvalid(c net.Conn, err error) {
	if errors.Is(err, raftlog.ErrMessage) {
		n.opts.Throttled.Warn("closing the connection of a node", "remote", c.RemoteAddr().String(), "error", err)
	}
}

func (n *Node) sendBeats() {
	self, replicas := n.Self().ID, n.attached()
	for id := range n.view.Load().peers {
		if id == self {
			continue
		}
		payload := make([]byte, 0, 24*len(replicas))
		for _, r := range replicas {
			s := r.shard.Load()
			if b, ok := s.Beat(id); ok && s.Running() {
				payload = replication.ShardBeat{Shard: []byte(r.name), Fork: uint64(r.fork), Beat: b}.Append(payload)
			}
		}
		if len(payload) > 0 {
			n.control.send(route{to: id, purpose: purposeBeat}, raftlog.NodeHeartbeat(self, id, payload))
		}
	}
}

// receiveBeats gives the beats of a stream to their shards.
func (n *Node) receiveBeats(from uint64, c net.Conn) {
	n.logInvalid(c, n.source(from, c).ReceiveHeartbeats(n.control.life, func(payload []byte) error {
		n.advanceClock() // ticks that were left for later precede the beats
		return n.hearBeats(from, payload)
	}))
}

func (n *Node) hearBeats(from uint64, payload []byte) (err error) {
	for replicas := n.attached(); len(payload) > 0; {
		var b replication.ShardBeat
		if b, payload, err = replication.ParseBeat(payload); err != nil {
			return err
		}
		for _, r := range replicas {
			if r.name == string(b.Shard) && uint64(r.fork) == b.Fork {
				r.shard.Load().HearBeat(from, b.Beat)
			}
		}
	}
	return nil
}
