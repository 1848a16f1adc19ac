package coordinator

import (
	"maps"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// Evict removes all members of a group, so that they drop their positions and read the committed offsets again. Evict does nothing if
// memberID, the member that caused the eviction, has already left.
func (c *Coordinator) Evict(group, memberID string) {
	g := c.lock(group)
	defer g.unlock()
	if g.members[memberID] != nil {
		g.evict()
	}
}

// evictFor is like Evict, but also does nothing if the member has joined again under the same ID, and so has another presence.
func (c *Coordinator) evictFor(group, memberID string, p Presence) {
	g := c.lock(group)
	defer g.unlock()
	if m := g.members[memberID]; m != nil && m.presence == p {
		g.evict()
	}
}

func (g *group) evict() {
	for _, m := range g.members {
		g.remove(m, code.UnknownMemberID)
	}
	g.afterRemoval("the members were evicted")
}

// TopicShards has the incarnation of each shard, by the names of topic and shard. Part of the on-disk format.
type TopicShards map[string]map[string]int

// size estimates the memory in bytes.
func (s TopicShards) size() (bytes int) {
	const topicBytes, shardBytes = 256, 32
	for _, shards := range s {
		bytes += topicBytes + shardBytes*len(shards)
	}
	return bytes
}

// lostSince reports whether a topic has left a shard. Clients notice a deleted topic by themselves.
func (s TopicShards) lostSince(before TopicShards) bool {
	for topic, shards := range s {
		for shard, old := range before[topic] {
			if now, ok := shards[shard]; !ok || now != old {
				return true
			}
		}
	}
	return false
}

func (g *group) shardsOf(m *member) TopicShards { return g.c.backend.Shards(g.subscribed(m)()) }

// checkShards evicts the group if a topic has left a shard. New queues will take the numbers of those partitions, and a member that
// kept its positions would skip their first messages.
func (g *group) checkShards(caller *member) error {
	if caller.shardsChanged != nil && !caller.shardsChanged() { // each heartbeat comes here, and a subscription may be long
		return nil
	}
	caller.shardsChanged = g.c.backend.Watch()
	if maps.EqualFunc(caller.Shards, g.shardsOf(caller), maps.Equal) {
		return nil
	}
	for _, m := range g.members { // all at once, so that the group is saved once
		next := m.Member
		if next.Shards = g.shardsOf(m); next.Shards.lostSince(m.Shards) {
			g.c.log.Info("the members of a Kafka group are evicted, because a topic has left a shard", "group", g.name)
			g.evict()
			return code.UnknownMemberID
		}
		if !maps.EqualFunc(next.Shards, m.Shards, maps.Equal) {
			g.set(m, next)
		}
	}
	if g.state == Stable { // otherwise the next assignment saves the members
		_ = g.save() // the next coordinator finds the added shards again
	}
	return nil
}
