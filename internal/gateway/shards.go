package gateway

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// Where topics lie on a few of many shards, a session goes only to those that it needs. Elsewhere it goes to all.

func (s *Session) followsTopics() bool { return s.router.Catalog().Registry.Narrow() }

// shardsOf lists the shards at which a session looks for some topics. The control shard says what is wrong with a topic that is on none.
func (s *Session) shardsOf(topics ...string) (shards []string) {
	all := s.router.Shards()
	if !s.followsTopics() {
		return all
	}
	for _, name := range topics {
		t, exists := s.router.Catalog().CatalogTopic(name)
		for _, shard := range all {
			if _, there := t.On(shard); exists && there && !slices.Contains(shards, shard) {
				shards = append(shards, shard)
			}
		}
	}
	if len(shards) == 0 {
		return all[:1]
	}
	return shards
}

// presentShards lists the shards that are to know the client: those that it has used, and those of the topics and groups of a heartbeat, if there is one.
// A producer's groups are its topics, so that it is asked about their transactions also after it has connected anew. The list is never empty.
func (s *Session) presentShards(h *clients.Heartbeat) []string {
	if !s.followsTopics() {
		return s.router.Shards()
	}
	var topics, shards []string
	if h != nil {
		topics = slices.Clone(h.Producers)
		for _, c := range h.Consumers {
			topics, shards = append(topics, c.Topics()...), append(shards, s.membersShard(c.Group))
		}
	}
	s.mu.Lock()
	shards = append(shards, s.shards...)
	s.mu.Unlock()
	shards = slices.DeleteFunc(shards, func(shard string) bool { return !s.gateway.HasShard(shard) })
	if of := s.shardsOf(topics...); len(shards) == 0 || !slices.Equal(of, s.router.Shards()[:1]) {
		shards = append(shards, of...)
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// membersShard returns the shard that answers questions about a group's members. That shard knows all members, so the client is notified of
// each change once.
func (s *Session) membersShard(group string) string {
	if home := s.router.Catalog().Registry.HomeOfGroup(group); home != "" {
		return home
	}
	return s.router.ShardsWithLeader()[0]
}
