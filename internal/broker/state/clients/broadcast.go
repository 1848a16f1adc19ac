package clients

import (
	"slices"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/group"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/message"
)

// Attributes of a group.
const (
	AttributeProgress = "broadcast.progress"
	AttributeRetry    = "broadcast.retry"
)

// PropertyMember is the message property that names the broadcast member that a retry is for.
const PropertyMember = "BROADCAST_MEMBER"

// broadcasts reports whether a client is a member of a group in broadcast mode.
func (t *Table) broadcasts(c *Client, group []byte) bool {
	if c == nil {
		return false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	m := c.consumers[string(group)]
	return m != nil && m.Model == Broadcasting
}

// MemberOf returns the name under which the server stores a broadcast client's progress, or "" if the server stores no progress per member.
func (t *Table) MemberOf(g *group.Group, c *Client) string {
	if name := ProgressName(g, c); name != "" && t.broadcasts(c, []byte(g.Name)) {
		return name
	}
	return ""
}

// ProgressName is [Table.MemberOf] for a client that is known to be a broadcast member.
func ProgressName(g *group.Group, c *Client) string {
	if g == nil || c == nil || !KeepsProgress(&g.Group) || !CanHaveOffsets(c.ID) {
		return ""
	}
	return store.MemberName(g.Name, c.ID)
}

// RetryMember returns the client that a group's retries are addressed to if each member has its own retries, or "" if any member may get
// them.
func (t *Table) RetryMember(g *entry.Group, c *Client) string {
	if !RetriesByMember(g) || !t.broadcasts(c, []byte(g.Name)) {
		return ""
	}
	return c.ID
}

// RetriesByMember reports whether each broadcast member of a group has its own retries.
func RetriesByMember(g *entry.Group) bool {
	return len(g.Attributes) > 0 && g.Attributes[AttributeRetry] == "member"
}

// KeepsProgress reports whether the server stores the progress of a group's broadcast members.
func KeepsProgress(g *entry.Group) bool {
	return len(g.Attributes) > 0 && g.Attributes[AttributeProgress] == "server"
}

// BroadcastOnly reports whether a group's own offsets are unused: all its connected members broadcast, or none is connected and the progress of
// broadcast members is stored. It lists the connected ones. REQUIRES: the state lock, shared.
func (t *Table) BroadcastOnly(name string) (members []Member, only bool) {
	members, others := t.Broadcasters(name)
	if len(members)+others > 0 {
		return members, others == 0
	}
	g := t.store.Groups.Get([]byte(name))
	return nil, g != nil && KeepsProgress(&g.Group) && len(t.store.BroadcastersOf(name)) > 0
}

// CanHaveOffsets reports whether a client ID can be part of a name under which offsets are stored.
func CanHaveOffsets(id string) bool { return len(id) <= maxClient && !strings.ContainsRune(id, 0) }

// Broadcasters lists the connected broadcast members of a group, each client ID once and in order. others counts the members that divide queues.
func (t *Table) Broadcasters(group string) (list []Member, others int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.groups[group] {
		if n := c.consumers[group]; n.Model == Broadcasting {
			list = append(list, Member{c, n})
		} else {
			others++
		}
	}
	slices.SortFunc(list, func(a, b Member) int {
		if a.Client.ID == b.Client.ID {
			return b.Client.seen.Compare(a.Client.seen)
		}
		return strings.Compare(a.Client.ID, b.Client.ID)
	})
	return slices.CompactFunc(list, func(a, b Member) bool { return a.Client.ID == b.Client.ID }), others
}

// BroadcastTopics lists, in order, the topics that a broadcast member subscribes or, if it assigns its queues, has pulled. The retry topic is left out,
// because most of its messages are for other members.
func (m Member) BroadcastTopics() (topics []string) {
	for i := range m.Consumer.Subscriptions {
		topics = append(topics, m.Consumer.Subscriptions[i].Topic)
	}
	if topics == nil {
		topics = m.Client.Pulls.topics(m.Consumer.Group)
	}
	slices.Sort(topics)
	return slices.DeleteFunc(topics, message.IsRetryTopic)
}

// Reads reports whether a broadcast member subscribes a topic or, if it assigns its queues, has pulled it.
func (m Member) Reads(topic string) bool {
	if len(m.Consumer.Subscriptions) == 0 {
		return slices.Contains(m.Client.Pulls.topics(m.Consumer.Group), topic)
	}
	return m.Consumer.Of([]byte(topic)) != nil
}

// PullPositions records the offsets of a broadcast member's latest pulls. It lives as long as the connection.
type PullPositions struct {
	mu         sync.Mutex // guards the following
	at         map[store.Pair][]message.QueueOffset
	committing []string // groups
}

// SetCommits records that the client commits its progress in a group, so that its pulls do not count as progress there.
func (p *PullPositions) SetCommits(group string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.committing, group) {
		p.committing = append(p.committing, group)
	}
}

// Commits reports whether SetCommits was called for a group.
func (p *PullPositions) Commits(group string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.committing, group)
}

// Set records a pull of an existing queue.
func (p *PullPositions) Set(group, topic string, queue int32, off message.QueueOffset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := store.Pair{Group: group, Topic: topic}
	queues := p.at[key]
	if int(queue) >= len(queues) {
		if p.at == nil {
			p.at = map[store.Pair][]message.QueueOffset{}
		}
		queues = append(queues, slices.Repeat([]message.QueueOffset{offset.None}, int(queue)+1-len(queues))...)
		p.at[key] = queues
	}
	queues[queue] = off
}

// At is the offset of the latest pull of a queue, or offset.None.
func (p *PullPositions) At(group, topic string, queue int32) message.QueueOffset {
	p.mu.Lock()
	defer p.mu.Unlock()
	if queues := p.at[store.Pair{Group: group, Topic: topic}]; int(queue) < len(queues) {
		return queues[queue]
	}
	return offset.None
}

func (p *PullPositions) topics(group string) (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.at {
		if key.Group == group {
			list = append(list, key.Topic)
		}
	}
	return list
}
