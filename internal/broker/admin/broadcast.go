package admin

import (
	"slices"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// storedBroadcasters lists the names under which the progress of a group's broadcast members is stored. REQUIRES: the state lock, shared.
func (a *Admin) storedBroadcasters(group string) []string {
	if g := a.f.Store.Groups.Get([]byte(group)); g == nil || !clients.KeepsProgress(&g.Group) {
		return nil
	}
	return a.f.Store.BroadcastersOf(group)
}

// Broadcasters lists the client ids of the members of a group whose progress the server keeps.
func (a *Admin) Broadcasters(group string) []string {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	names := a.storedBroadcasters(group)
	for i, name := range names {
		_, names[i], _ = store.SplitMember(name)
	}
	return names
}

// BroadcastTopics lists, in order, the topics that a group's broadcast members read or have stored progress in, without the retry topic.
func (a *Admin) BroadcastTopics(group string) (topics []string) {
	members, _ := a.f.Clients.Broadcasters(group)
	for _, m := range members {
		topics = append(topics, m.BroadcastTopics()...)
	}
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	for _, name := range a.storedBroadcasters(group) {
		topics = append(topics, a.f.Store.Offsets.TopicsOf(name)...)
	}
	slices.Sort(topics)
	return slices.DeleteFunc(slices.Compact(topics), message.IsRetryTopic)
}

// MemberBacklog is what a broadcast member has not consumed of a topic.
type MemberBacklog struct {
	ID           string
	Connected    bool
	ResetPending bool      // in at least one queue
	Queues       []Backlog // indexed by queue
}

// MemberBacklogs lists, by client ID, the broadcast members that read a topic or whose progress in it is stored. It does not read the disk.
func (a *Admin) MemberBacklogs(group, topic string) (list []MemberBacklog) {
	a.f.Store.Shard.RLock()
	defer a.f.Store.Shard.RUnlock()
	queues := a.usedQueues(topic)
	for _, b := range a.f.Pulling.Broadcasters(group, topic) {
		m := MemberBacklog{ID: b.ID, Connected: b.Connected(), Queues: make([]Backlog, len(queues))}
		for i, q := range queues {
			p := b.In(q)
			m.Queues[i], m.ResetPending = a.memberBacklog(p, q), m.ResetPending || p.Pending
		}
		list = append(list, m)
	}
	return list
}

// memberBacklog counts nothing for an unknown position, because the member decides where it starts. REQUIRES: the state lock, shared.
func (a *Admin) memberBacklog(p pulling.Position, q *queue.Queue) Backlog {
	b := Backlog{Queue: q.ID(), Min: q.Min(), Max: q.End(), Offset: p.Consumed, Resume: p.Consumed, Delivered: p.Delivered, Oldest: offset.None}
	if p.Consumed == offset.None {
		return b
	}
	if b.Messages, b.Lost = a.f.Store.Behind(q, p.Consumed); b.Messages > 0 {
		b.Oldest, b.Client = max(p.Consumed, b.Min), p.Member
		b.Given = int64(max(p.Delivered-b.Oldest, 0))
	}
	return b
}
