package cluster

import (
	"slices"
	"time"
)

// Raft keeps a leader that reaches a majority, so one broken link between two nodes would leave a replica without its log for as long as it lasts. The
// leader therefore gives the lead to a voter that has working links to more nodes.

// brokenTime is how long another voter has to be better connected. Nodes notice a failure at different moments.
const brokenTime = time.Second

// deafTo says that a node is known not to hear another one.
func (s *state) deafTo(id uint64) bool {
	return s != nil && s.Hears != nil && !slices.Contains(s.Hears, id)
}

// heardByAll says that no node in the view is deaf to one.
func (v *view) heardByAll(id uint64) bool {
	for _, p := range v.peers {
		if p.deafTo(id) {
			return false
		}
	}
	return true
}

// links counts the voters of the cluster with which a node has a link that works both ways, as far as that is known.
func (v *view) links(id uint64) (count int) {
	p := v.peers[id]
	if p.state == nil {
		return 0
	}
	for _, other := range p.Voters {
		if !p.deafTo(other) && !v.peers[other].deafTo(id) {
			count++
		}
	}
	return count
}

// worseConnected says that a node is known to have fewer working links than the leader.
func (v *view) worseConnected(id, leader uint64) bool {
	return v.peers[id].state != nil && v.links(id) < v.links(leader)
}

// betterConnected is the voter of a shard with the most working links, if it has more than the leader and could take over; else 0.
func (v *view) betterConnected(shard string, leader replicaState) (best uint64) {
	most := v.links(leader.Leader)
	for _, id := range leader.Voters {
		if links := v.links(id); links > most && !slices.Contains(leader.Trailing, id) && v.peers[id].of(shard).fitToLead(0) {
			best, most = id, links
		}
	}
	return best
}

// leaveBrokenLink moves the lead to a better connected voter. since is from when there has been one; zero while there is none.
func (r *Replica) leaveBrokenLink(own replicaState, v *view, since *time.Time) {
	switch to := v.betterConnected(r.name, own); {
	case to == 0:
		*since = time.Time{}
	case since.IsZero():
		*since = time.Now()
	case time.Since(*since) >= brokenTime && r.shard.Load().MoveLead(to) == nil:
		*since = time.Time{}
		r.node.opts.Log.Warn("the lead goes to a node that reaches more of the others", "shard", r.name, "node", v.peers[to].Self.Address)
	}
}
