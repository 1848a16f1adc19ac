package cluster

import (
	"maps"
	"slices"
)

// Heard lists the other nodes that this one hears.
func (n *Node) Heard() []uint64 {
	self := n.Self().ID
	return slices.DeleteFunc(slices.Collect(maps.Keys(n.view.Load().peers)), func(id uint64) bool { return id == self })
}

// ControlInSync says whether the control shard's leader has lately found this node's replica in sync.
func (n *Node) ControlInSync() bool { return n.inSync(n.control.name) }
