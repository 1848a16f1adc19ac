package cluster

import (
	"slices"
	"time"
)

// Raft keeps a leader that reaches a majority, so one broken link between two nodes would leave a replica without its log for as long as it lasts. The
// leader therefore gives the lead to a voter that has working links to more nodes.

// brokenTime is how long another voter has to be better connected. Nodes notice a failure at different moments.
const brokenTime = time.Second

// cannotHear reports whether the node is known not to receive the states of node id.
func (s *state) cannotHear(id uint64) bool {
	if s == nil || s.Hears == nil {
		return false
	}
	_, hears := slices.BinarySearch(s.Hears, id)
	return !hears
}

// heardByAll reports whether no node in the view is known to miss the states of node id.
func (v *view) heardByAll(id uint64) bool {
	for _, p := range v.peers {
		if p.cannotHear(id) {
			return false
		}
	}
	return true
}

// links counts the voters of the control shard, and those of another one, with which a node has a link that works both ways, as far as that is known.
func (v *view) links(id uint64, voters []uint64) (count int) {
	p := v.peers[id]
	if p.state == nil {
		return 0
	}
	for _, other := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Voters, voters)))) {
		if !p.cannotHear(other) && !v.peers[other].cannotHear(id) {
			count++
		}
	}
	return count
}

// worseConnected reports whether a node is known to have fewer working links than the leader of a shard.
func (v *view) worseConnected(shard string, id, leader uint64) bool {
	if v.peers[id].state == nil || v.peers[leader].state == nil {
		return false
	}
	voters := v.peers[leader].replica(shard).Voters
	return v.links(id, voters) < v.links(leader, voters)
}

// betterConnected returns the shard's voter with the most working links, if that voter has more than the leader and could take over; else
// 0.
func (v *view) betterConnected(shard string, leader replicaState) (best uint64) {
	most := v.links(leader.Leader, leader.Voters)
	for _, id := range leader.Voters {
		if links := v.links(id, leader.Voters); links > most && !slices.Contains(leader.Trailing, id) && v.peers[id].forShard(shard).fitToLead(0) {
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
