package store

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/topic"
	"github.com/metaqio/metaq/message"
)

// Group finds a group's configuration.
func (s *Store) Group(name string) (entry.Group, bool) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	g := s.GroupOf([]byte(name))
	if g == nil {
		return entry.Group{}, false
	}
	return g.Group, true
}

// TopicOf finds a topic that this shard has. A light queue is one, and a lite topic has the permission and the size limit of its parent.
// REQUIRES: the state lock, shared.
func (s *Store) TopicOf(name []byte) *topic.Topic {
	if t := s.Topics.Get(name); t != nil && !t.Absent() {
		return t
	}
	if !message.IsLight(name) {
		return nil
	}
	q := s.Queues.Topic(name)
	if q == nil {
		return nil
	}
	light := &topic.Topic{Topic: entry.Topic{Name: q.Name, ReadQueues: 1, WriteQueues: 1, Perm: config.PermReadWrite}}
	if parent := s.Topics.Get(admission.OwnerTopic(name)); parent != nil && !parent.Absent() {
		light.Perm &= parent.Perm
		if size, ok := parent.Attributes[limitconfig.Size]; ok {
			light.Attributes = map[string]string{limitconfig.Size: size}
		}
	}
	return light
}

// GroupOf finds a group. REQUIRES: the state lock, shared.
func (s *Store) GroupOf(name []byte) *group.Group {
	if g := s.Groups.Get(name); g != nil || !message.IsLight(name) || message.ValidLight(string(name)) != nil {
		return g
	}
	g := entry.DefaultGroup(string(name))
	g.RetryQueues, g.NotifyIDsChanged = 0, false
	return &group.Group{Group: g}
}

// MustEstablish reports whether a request has to treat a group as new, so that the registry removes attributes: see
// [entry.Group.EstablishedBy]. REQUIRES: the state lock, shared.
func (s *Store) MustEstablish(g *group.Group, use map[string]string) bool {
	return g.EstablishedBy(use) && !s.Shard.ReadOnly() && s.Now() >= s.establishFrom.Load()
}

// PutOffEstablishing makes [Store.MustEstablish] false for a while.
func (s *Store) PutOffEstablishing(d time.Duration) {
	s.establishFrom.Store(s.Now() + d.Milliseconds())
}

// Topic finds the configuration of a topic that this shard has.
func (s *Store) Topic(name string) (entry.Topic, bool) {
	s.Shard.RLock()
	defer s.Shard.RUnlock()
	t := s.TopicOf([]byte(name))
	if t == nil {
		return entry.Topic{}, false
	}
	return t.Topic, true
}

// CatalogTopic is Topic, but on the control shard it also finds a topic that only other shards have.
func (s *Store) CatalogTopic(name string) (entry.Topic, bool) {
	s.Shard.RLock()
	t := s.Topics.Get([]byte(name))
	s.Shard.RUnlock()
	if t == nil {
		return s.Topic(name)
	}
	return t.Topic, true
}
