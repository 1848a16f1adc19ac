package cluster

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Where there are several shards, each node streams its state to all others. So they know the leaders and ports of shards that they do not keep.
const (
	// publishTime is how often a node looks whether it has news; without any it speaks each pulseTime.
	publishTime = 50 * time.Millisecond
	// forgetTime is the silence after which a node counts as down.
	forgetTime = 2 * time.Second
)

// view is the states of the nodes that are up, this one among them. It is immutable.
type view struct {
	peers   map[uint64]peer
	changed chan struct{} // closed when there is news
}

type peer struct {
	*state
	ip netip.Addr // by which this node has reached it
}

// see puts a node into the view or, without a state, takes it out.
func (n *Node) see(id uint64, p peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.view.Load()
	next := &view{maps.Clone(old.peers), old.changed}
	if next.peers[id] = p; p.state == nil {
		delete(next.peers, id)
	}
	if news(old.peers[id].state, p.state) {
		next.changed = make(chan struct{})
		defer close(old.changed)
	}
	n.view.Store(next)
}

// news says whether two states differ in more than the progress of their logs.
func news(a, b *state) bool {
	if a == nil || b == nil {
		return a != b
	}
	same := func(a, b replicaState) bool {
		return a.Term == b.Term && a.Leader == b.Leader && a.Leading == b.Leading && a.InDoubt == b.InDoubt &&
			slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Learners, b.Learners) && slices.Equal(a.Outgoing, b.Outgoing)
	}
	return a.Stopping != b.Stopping || !same(a.replicaState, b.replicaState) || !maps.EqualFunc(a.Replicas, b.Replicas, same) || !maps.Equal(a.Shards, b.Shards)
}

func (n *Node) publish() { n.see(n.Self().ID, peer{state: n.state()}) }

// gossip keeps the view up to date until ctx ends.
func (n *Node) gossip(ctx context.Context) {
	watching, ends := newTasks(ctx), map[uint64]context.CancelFunc{}
	defer watching.stop()
	for pause(ctx, publishTime) {
		if len(n.record.Load().Shards) == 0 {
			continue
		}
		n.publish()
		members := n.control.state().members()
		for _, id := range members {
			if ends[id] == nil && id != n.Self().ID {
				ctx, end := context.WithCancel(watching.life)
				ends[id] = end
				watching.spawn(func() { n.watch(ctx, id) })
			}
		}
		for id, end := range ends {
			if !slices.Contains(members, id) {
				end()
				delete(ends, id)
			}
		}
	}
}

// watch follows another node until ctx ends.
func (n *Node) watch(ctx context.Context, id uint64) {
	for again := true; again; again = pause(ctx, retryPause) {
		c, err := n.Dial(ctx, id, purposeWatch)
		if err != nil {
			continue // tend tells the operator
		}
		remote, _ := netip.ParseAddrPort(c.RemoteAddr().String())
		_ = within(ctx, c, func() error { // whatever ends it, the node is asked again
			for {
				s := new(state)
				c.SetReadDeadline(time.Now().Add(forgetTime))
				if err := readJSON(c, s); err != nil {
					return err
				}
				n.see(id, peer{s, remote.Addr().Unmap()})
			}
		})
		c.Close()
		n.see(id, peer{})
	}
}

func (n *Node) serveWatch(_ uint64, c net.Conn) {
	defer c.Close()
	var told *state
	for due := true; n.life.Err() == nil; {
		changed, s := n.view.Load().changed, n.state()
		if due || news(told, s) || s.Clock.Sub(told.Clock) >= pulseTime {
			s.Known, s.Join, s.Shared, s.Losses = nil, nil, nil, nil
			c.SetWriteDeadline(time.Now().Add(silenceTime))
			if told = s; writeJSON(c, s) != nil {
				return
			}
		}
		select {
		case <-n.life.Done():
		case <-changed:
			due = false
		case <-time.After(pulseTime):
			due = true
		}
	}
}

// leader is who leads a shard in the newest term that anybody knows of; 0 if nobody does, or that node is down.
func (v *view) leader(shard string) (id, term uint64) {
	for _, p := range v.peers {
		if r := p.replica(shard); r.Term > term || r.Term == term && id == 0 {
			id, term = r.Leader, r.Term
		}
	}
	if _, up := v.peers[id]; !up {
		id = 0
	}
	return id, term
}

// Leader tells which node leads a shard besides the control shard: 0 if none is known. changed is closed when that may be out of date.
func (n *Node) Leader(shard string) (id, term uint64, changed <-chan struct{}) {
	v := n.view.Load()
	id, term = v.leader(shard)
	return id, term, v.changed
}

// Endpoint is where a node serves a shard.
type Endpoint struct {
	Holding
	IP netip.Addr // by which this node reaches it; not valid if it is this one
}

// Endpoint is that of a shard's leader. While none is known it is this node's, where requests wait for one. It does not block.
func (n *Node) Endpoint(shard string) Endpoint {
	v := n.view.Load()
	if id, _ := v.leader(shard); id != 0 && v.peers[id].Shards[shard].Port != 0 {
		return Endpoint{v.peers[id].Shards[shard], v.peers[id].ip}
	}
	return Endpoint{Holding: n.Holding(shard)}
}
