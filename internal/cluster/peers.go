package cluster

import (
	"maps"
	"slices"
	"time"
)

// Heard returns the IDs of the other nodes whose states arrive at this node.
func (n *Node) Heard() []uint64 {
	self := n.Self().ID
	return slices.DeleteFunc(slices.Collect(maps.Keys(n.view.Load().peers)), func(id uint64) bool { return id == self })
}

// ControlLacksLeader reports whether this node hears others, and none of them knows a leader of the control shard.
func (n *Node) ControlLacksLeader() bool {
	id, _ := n.view.Load().namedLeader(n.control.name)
	return id == 0 && len(n.Heard()) > 0
}

// staleTime is how long a replica of the control shard counts as current without confirmation by its leader. It is longer than the
// replacement of a frozen leader takes.
const staleTime = 10 * time.Second

// ControlIsCurrent reports whether this node may base decisions on its replica of the control shard: either the leader has recently found
// the replica in sync, or no node knows a leader that could change anything.
func (n *Node) ControlIsCurrent() bool {
	n.mu.Lock()
	confirmed, expected := n.control.verdict.at, n.control.expected
	n.mu.Unlock()
	if sh := n.control.shard.Load(); sh != nil && int64(sh.Applied()) < expected { // after a quick restart, the leader's word is about the process before
		return false
	}
	if time.Since(confirmed) < staleTime {
		return true
	}
	id, _ := n.view.Load().namedLeader(n.control.name)
	return id == 0 && !confirmed.IsZero()
}
