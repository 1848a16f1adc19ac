package admin

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// TopicUse is what shards know about the consumers of a topic.
type TopicUse struct {
	Written bool     // the topic has had a message
	Ordered bool     // some group consumes in order
	Groups  []string // that consume the topic
	Active  []string // those of them whose members are seen, so that Ordered covers them
}

// Add merges what another shard knows.
func (u *TopicUse) Add(other TopicUse) {
	u.Written, u.Ordered = u.Written || other.Written, u.Ordered || other.Ordered
	u.Groups, u.Active = append(u.Groups, other.Groups...), append(u.Active, other.Active...)
}

// HasWorker reports whether a consumer without a connection has lately asked for a group's messages of a topic.
func (a *Admin) HasWorker(group, topic string) bool { return a.f.Popping.HasWorker(group, topic) }

// UseOf returns what this shard knows about the consumers of a topic.
func (a *Admin) UseOf(topic string) (u TopicUse) {
	t, there := a.f.Store.Topic(topic)
	if !there {
		return u
	}
	u.Written, u.Groups = slices.ContainsFunc(a.Bounds(topic), func(q QueueStats) bool { return q.Max > 0 }), a.GroupsOf(topic)
	for _, name := range u.Groups {
		g, _ := a.f.Store.Group(name)
		pops, inOrder := a.f.Popping.Pops(name, topic)
		u.Ordered = u.Ordered || inOrder || g.Orderly || clients.OrdersTopic(&g, &t) || a.f.Clients.Locks.Held(name)
		if pops || a.f.Clients.Size(name) > 0 || a.f.Clients.UsesKafka(name) {
			u.Active = append(u.Active, name)
		}
	}
	return u
}
