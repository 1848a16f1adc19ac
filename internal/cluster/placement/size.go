package placement

import "slices"

const (
	// MaxShards bounds the shards of a cluster that scales out.
	MaxShards = 256
	// FewShards bounds the shards of a cluster that does not scale out. Up to this number, every node has a port for each shard.
	FewShards = 16
	// WideShards is the number of shards up to which a new topic is created on every shard that accepts messages.
	WideShards = 8
	// ControlVoters bounds the voters of the control shard in a cluster that scales out.
	ControlVoters = 5
)

// PortStep is the distance between the ports of the first shards. The gap allows for several nodes on one machine whose ports are close
// together. Later shards are half as far apart, which keeps them below Linux's ephemeral ports.
const PortStep = 100

// IsLarge reports whether a cluster has a size at which scaling out changes anything.
func IsLarge(nodes, shards int) bool { return nodes > ControlVoters || shards > WideShards }

// AssignsVotes reports whether the layout says which nodes vote in the control shard. Otherwise all do that have asked for a vote.
func (l Layout) AssignsVotes() bool { return l.HasSites() || l.ScaleOut }

// Sparse reports whether a node has ports only for the shards that it keeps.
func (l Layout) Sparse() bool { return len(l.Shards) > FewShards }

// ReservesControl reports whether new topics avoid the control shard, whose log every node has to store.
func (l Layout) ReservesControl() bool {
	return l.ScaleOut && len(l.Shards) > 1 && len(l.Shards[0].Nodes) > ControlVoters
}

// PortOffset returns the distance from a node's broker port to the port of the shard at an index.
func (l Layout) PortOffset(index int) int {
	slot := l.slot(index)
	return (slot + min(slot, FewShards)) * PortStep / 2
}

func (l Layout) slot(index int) int {
	if slot := l.Shards[index].Slot; slot != 0 {
		return slot
	}
	return index
}

// freeSlot returns the Slot of a shard that is appended.
func (l Layout) freeSlot() int {
	used := make([]bool, len(l.Shards))
	for i := range l.Shards {
		if slot := l.slot(i); slot < len(used) {
			used[slot] = true
		}
	}
	return max(slices.Index(used, false), 0)
}
