package cluster

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
)

// idlePause is how long a loop without work waits at most. News in the view end the wait.
const idlePause = time.Second

// view is the states of the nodes that this one hears, its own among them. It is immutable.
type view struct {
	peers   map[uint64]peer
	changed chan struct{} // closed when there is news
}

type peer struct {
	*state
	ip        netip.Addr // by which this node has reached it
	encrypted bool       // its states arrive over TLS
}

// updatePeer puts a node into the view, or removes the node if p has no state.
func (n *Node) updatePeer(id uint64, p peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.view.Load()
	was := old.peers[id].state
	if p.state != nil {
		n.recordVerdicts(p.state)
		n.lastHeard[id] = p.state
	}
	if was == p.state {
		return
	}
	next := &view{maps.Clone(old.peers), old.changed}
	next.peers[id] = p
	if p.state == nil {
		delete(next.peers, id)
	}
	if differsBeyondProgress(was, p.state) {
		next.changed = make(chan struct{})
		defer close(old.changed)
		if id != n.Self().ID {
			defer n.Refresh() // the own state tells whom the node hears
		}
	}
	n.view.Store(next)
}

// differsBeyondProgress reports whether two states differ in more than the progress of their logs.
func differsBeyondProgress(a, b *state) bool {
	if a == nil || b == nil {
		return a != b
	}
	same := func(a, b replicaState) bool {
		return a.Term == b.Term && a.Leader == b.Leader && a.Leading == b.Leading && a.InDoubt == b.InDoubt && a.hasDiskSpace() == b.hasDiskSpace() &&
			slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Learners, b.Learners) && slices.Equal(a.Outgoing, b.Outgoing) &&
			slices.Equal(a.Trailing, b.Trailing)
	}
	return a.Stopping != b.Stopping || a.LayoutVersion != b.LayoutVersion || !same(a.replicaState, b.replicaState) || !maps.EqualFunc(a.Replicas, b.Replicas, same) ||
		!maps.Equal(a.Shards, b.Shards) || !maps.Equal(a.Failed, b.Failed) || !maps.Equal(a.Leaders, b.Leaders) || !slices.Equal(a.Hears, b.Hears)
}

// awaitNews waits until the view is out of date, or for idlePause. It returns false if ctx has ended.
func (v *view) awaitNews(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-v.changed:
	case <-period.After(idlePause):
	}
	return ctx.Err() == nil
}

// namedLeader returns the leader of a shard in the newest term that any node knows, or 0. This node may be unable to reach that leader.
func (v *view) namedLeader(shard string) (id, term uint64) {
	for _, p := range v.peers {
		if r := p.replica(shard); r.Term > term || r.Term == term && id == 0 {
			id, term = r.Leader, r.Term
		}
	}
	return id, term
}

// leader is namedLeader, but 0 for a node that this one does not hear.
func (v *view) leader(shard string) (id, term uint64) {
	id, term = v.namedLeader(shard)
	if _, up := v.peers[id]; !up {
		id = 0
	}
	return id, term
}

// Leader returns the leader of a shard other than the control shard, or 0 if none is known. changed is closed when the result may be out of
// date.
func (n *Node) Leader(shard string) (id, term uint64, changed <-chan struct{}) {
	v := n.view.Load()
	id, term = v.leader(shard)
	return id, term, v.changed
}

// Endpoint is where a node serves a shard.
type Endpoint struct {
	noderecord.ShardRecord
	IP netip.Addr // by which this node reaches it; not valid if it is this one
}

// leaderEndpoint is what a node tells others of a leader that it hears, for those that do not hear it.
type leaderEndpoint struct {
	ID        uint64     `json:"id"`
	IP        netip.Addr `json:"ip"`
	Port      int        `json:"port"`
	Advertise string     `json:"advertise,omitempty"`
}

// relayedLeaders returns the endpoints of the leaders that this node hears and some other node does not.
func (v *view) relayedLeaders(shards map[string]noderecord.ShardRecord) (leaders map[string]leaderEndpoint) {
	for name := range shards {
		id, _ := v.leader(name)
		leader := v.peers[id]
		if !leader.ip.IsValid() || v.heardByAll(id) {
			continue
		}
		if leaders == nil {
			leaders = map[string]leaderEndpoint{}
		}
		leaders[name] = leaderEndpoint{id, leader.ip, leader.Shards[name].Port, leader.Shards[name].Advertise}
	}
	return leaders
}

// Endpoint returns the endpoint of a shard's leader. While no leader is known, Endpoint returns a node at which requests can wait for one:
// this node if it has the shard's port. The result is zero if no node that is up has the port. Endpoint does not block.
func (n *Node) Endpoint(shard string) Endpoint {
	v := n.view.Load()
	if e := v.endpoint(shard); e.Port != 0 {
		return e
	}
	if own := n.ShardRecord(shard); own.Port != 0 {
		return Endpoint{ShardRecord: own}
	}
	for _, id := range slices.Sorted(maps.Keys(v.peers)) {
		if p := v.peers[id]; p.Shards[shard].Held {
			return Endpoint{p.Shards[shard], p.ip}
		}
	}
	return Endpoint{}
}

// endpoint returns the endpoint of a shard's leader; the zero value if no node knows it.
func (v *view) endpoint(shard string) Endpoint {
	id, _ := v.namedLeader(shard)
	if p, heard := v.peers[id]; heard {
		return Endpoint{p.Shards[shard], p.ip}
	}
	for _, other := range slices.Sorted(maps.Keys(v.peers)) {
		if e := v.peers[other].Leaders[shard]; id != 0 && e.ID == id {
			return Endpoint{noderecord.ShardRecord{Port: e.Port, Advertise: e.Advertise}, e.IP}
		}
	}
	return Endpoint{}
}

// Endpoints returns, by node, where the nodes that this one hears serve a protocol with a dedicated port.
func (n *Node) Endpoints(protocol string) map[uint64]Endpoint {
	endpoints := map[uint64]Endpoint{}
	for id, p := range n.view.Load().peers {
		port := p.Ports[protocol]
		if protocol == kafkaPort {
			port = p.Kafka
		}
		if port.Port != 0 {
			endpoints[id] = Endpoint{port, p.ip}
		}
	}
	return endpoints
}

// Voters returns the voters of a shard, and those of them that are in sync, as the leader has last told them. The lists must not be changed.
func (n *Node) Voters(shard string) (all, inSync []uint64) {
	v := n.view.Load()
	leader, _ := v.leader(shard)
	if leader == 0 {
		return nil, nil
	}
	r := v.peers[leader].replica(shard)
	return r.Voters, slices.DeleteFunc(slices.Clone(r.Voters), func(id uint64) bool { return slices.Contains(r.Trailing, id) })
}
