package pulling

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// Broadcaster is a broadcast member in one topic. Its methods need the state lock under which it was found.
type Broadcaster struct {
	ID           string
	group, topic string
	topicID      uint64
	client       *clients.Client // nil if the member is not connected
	offsets      *offset.Table   // may be nil
	stored       bool            // the server stores the member's progress; otherwise offsets contains only resets
}

// Position is how far a broadcast member is in a queue.
type Position struct {
	Member    string
	Consumed  message.QueueOffset // offset.None if it is not known
	Delivered message.QueueOffset // at least Consumed
	Pending   bool                // the member has not followed a reset to this position yet
}

// Connected reports whether the member is connected and reads the topic.
func (b *Broadcaster) Connected() bool { return b.client != nil }

// In finds the member's position in a queue. A member that commits nothing counts as having consumed what it has pulled.
func (b *Broadcaster) In(q *queue.Queue) Position {
	p := Position{Member: b.ID, Consumed: offset.None, Delivered: offset.None, Pending: b.offsets.Pending(q.ID())}
	if b.stored || p.Pending {
		p.Consumed = b.offsets.At(q.ID())
	}
	if b.client != nil && !p.Pending && !ofFormerTopic(b.client, groupQueue{b.group, b.topic, q.ID()}, b.topicID) {
		p.Delivered = b.client.Pulls.At(b.group, b.topic, q.ID())
		if p.Delivered != offset.None && (p.Consumed == offset.None || !b.client.Pulls.Commits(b.group)) {
			p.Consumed = p.Delivered
		}
	}
	p.Consumed, p.Delivered = min(p.Consumed, q.End()), min(max(p.Consumed, p.Delivered), q.End())
	return p
}

// Slowest is the position of the member that is furthest behind in a queue. Members whose position is not known do not count.
func Slowest(members []Broadcaster, q *queue.Queue) Position {
	slowest := Position{Consumed: offset.None, Delivered: offset.None}
	for i := range members {
		if p := members[i].In(q); p.Consumed != offset.None && (slowest.Consumed == offset.None || p.Consumed < slowest.Consumed) {
			slowest = p
		}
	}
	return slowest
}

// Broadcaster finds a member by its client ID; client may be nil. REQUIRES: the state lock, shared.
func (s *Service) Broadcaster(group, topic, id string, client *clients.Client) Broadcaster {
	g := s.store.Groups.Get([]byte(group))
	b := Broadcaster{
		ID: id, group: group, topic: topic, client: client, offsets: s.store.Offsets.Named(store.MemberName(group, id), topic),
		stored: g != nil && clients.KeepsProgress(&g.Group),
	}
	if t := s.store.Topics.Get([]byte(topic)); t != nil {
		b.topicID = t.ID
	}
	return b
}

// connectedBroadcasters selects the members that read a topic. REQUIRES: the state lock, shared.
func (s *Service) connectedBroadcasters(group, topic string, members []clients.Member) (list []Broadcaster) {
	for _, m := range members {
		if m.Reads(topic) {
			list = append(list, s.Broadcaster(group, topic, m.Client.ID, m.Client))
		}
	}
	return list
}

// Broadcasters lists, by client ID, the broadcast members that read a topic or whose progress in it is stored. REQUIRES: the state lock, shared.
func (s *Service) Broadcasters(group, topic string) []Broadcaster {
	members, _ := s.clients.Broadcasters(group)
	list := s.connectedBroadcasters(group, topic, members)
	if g := s.store.Groups.Get([]byte(group)); g == nil || !clients.KeepsProgress(&g.Group) {
		return list
	}
	for _, name := range s.store.BroadcastersOf(group) {
		_, id, _ := store.SplitMember(name)
		if s.store.Offsets.Named(name, topic) != nil {
			list = append(list, s.Broadcaster(group, topic, id, nil))
		}
	}
	slices.SortStableFunc(list, func(a, b Broadcaster) int { return strings.Compare(a.ID, b.ID) })
	return slices.CompactFunc(list, func(a, b Broadcaster) bool { return a.ID == b.ID })
}

// LagMembers reports whether the lag under a name is that of broadcast members, in which case a group's own offsets do not count, and lists those
// members: the named one, or a group's connected ones. REQUIRES: the state lock, shared.
func (s *Service) LagMembers(name, topic string) (list []Broadcaster, broadcast bool) {
	if group, id, ok := store.SplitMember(name); ok {
		client := s.clients.Newest(group, id)
		if n := s.clients.Role(client, group).Consumer; n == nil || n.Model != clients.Broadcasting {
			return nil, false // the stored offsets are all that is known
		}
		return []Broadcaster{s.Broadcaster(group, topic, id, client)}, true
	}
	members, broadcast := s.clients.BroadcastOnly(name)
	if !broadcast || message.IsRetryTopic(topic) {
		return nil, broadcast
	}
	return s.connectedBroadcasters(name, topic, members), true
}
