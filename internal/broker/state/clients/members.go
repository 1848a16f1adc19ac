package clients

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
)

// Producer is a connected producer as an administrator sees it.
type Producer struct {
	*Client
	Seen int64 // ms, the last heartbeat
}

// AllProducers lists the connected producers by group.
func (t *Table) AllProducers() map[string][]Producer {
	out := map[string][]Producer{}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for group, clients := range t.producers {
		for c := range clients {
			out[group] = append(out[group], Producer{c, c.seen.UnixMilli()})
		}
		slices.SortFunc(out[group], func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	}
	return out
}

// SubscriptionOf returns the subscription of a group's members to a topic, or nil if no member subscribes to the topic.
func (t *Table) SubscriptionOf(group, topic string) *Subscription {
	for _, m := range t.Members(group) {
		if s := m.Consumer.Of([]byte(topic)); s != nil {
			return s
		}
	}
	return nil
}

// Requester finds the client that a reply is for: the producer connection with this client ID and the latest heartbeat. It returns nil if
// there is none. An ID belongs to the user whose connection has had it longest, so that nobody else gets the replies by naming it.
func (t *Table) Requester(id string) (newest *Client) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	var owner *Client
	for c := range t.producersByID[id] {
		if c.Identity().User != "" && (owner == nil || c.joined.Before(owner.joined)) {
			owner = c
		}
	}
	for c := range t.producersByID[id] {
		if (owner == nil || c.mayReplace(owner)) && (newest == nil || c.seen.After(newest.seen)) {
			newest = c
		}
	}
	return newest
}

// Member is a member of a group as an administrator sees it.
type Member struct {
	Client   *Client
	Consumer *Consumer
}

// Members lists the connected members of a consumer group, by client id.
func (t *Table) Members(name string) []Member {
	t.mu.RLock()
	defer t.mu.RUnlock()
	out := make([]Member, 0, len(t.groups[name]))
	for c := range t.groups[name] {
		out = append(out, Member{c, c.consumers[name]})
	}
	slices.SortFunc(out, func(a, b Member) int { return bytes.Compare([]byte(a.Client.ID), []byte(b.Client.ID)) })
	return out
}

// MemberIDs lists the client ids of a group, each once.
func (t *Table) MemberIDs(name string) []string {
	var ids []string
	for _, m := range t.Members(name) {
		ids = append(ids, m.Client.ID)
	}
	return slices.Compact(ids)
}

// Producers lists the connected clients of a producer group.
func (t *Table) Producers(name string) (out []*Client) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.producers[name] {
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b *Client) int { return bytes.Compare([]byte(a.ID), []byte(b.ID)) })
	return out
}

// Produces reports whether a producer of a group is connected.
func (t *Table) Produces(group string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.producers[group]) > 0
}

// ConsumerGroups lists the groups that have connected members.
func (t *Table) ConsumerGroups() (out []string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for g := range t.groups {
		out = append(out, g)
	}
	slices.Sort(out)
	return out
}

// At finds the member of a group at an IP address, or returns nil. Of several members, it prefers the one that reads the queue. The result
// is uncertain if the members belong to different subgroups that subscribe to the topic (nil: any topic).
func (t *Table) At(group string, topic []byte, addr netip.Addr, reader func(name string) *Client) (found *Client, sure bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	members := t.groups[group]
	if len(members) == 0 {
		return nil, true
	}
	s, name := t.splits[group], ""
	for c := range members {
		n, own := c.consumers[group], group
		if s.Has(n.subgroup) {
			own = n.subgroup
		}
		if c.Peer.Addr().Addr() != addr || own != group && topic != nil && n.Of(topic) == nil {
			continue
		}
		if found != nil && own != name {
			return nil, false
		}
		if found == nil || reader(own) == c {
			found, name = c, own
		}
	}
	return found, true
}

// Asker returns the client behind a request about a group and a topic (nil: any topic). This is the caller's client or, for a connection
// without a heartbeat, a member at the same address. It returns nil if there is none.
func (t *Table) Asker(group string, topic []byte, caller *Caller) *Client {
	c := caller.Client()
	if c == nil && t.Role(nil, group).Split != nil { // else all are told the same
		c, _ = t.At(group, topic, caller.Addr.Addr(), func(string) *Client { return nil })
	}
	return c
}

// Newest finds a member of a group by its client ID, or returns nil. Of several matches, it returns the one with the latest heartbeat.
func (t *Table) Newest(group, id string) (found *Client) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, c := range t.rosterOf(group).byID[id] {
		if found == nil || c.seen.After(found.seen) {
			found = c
		}
	}
	return found
}

// Size is how many members of a group are connected.
func (t *Table) Size(group string) int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.groups[group])
}

// Counts has the numbers of connected clients and of their groups.
type Counts struct {
	Clients        int // that have sent a heartbeat
	Consumers      int // memberships in consumer groups
	ConsumerGroups int // with members
	ProducerGroups int // with members
}

// Counts returns the numbers of connected clients and of their groups.
func (t *Table) Counts() Counts {
	t.mu.RLock()
	defer t.mu.RUnlock()
	n := Counts{Clients: len(t.all), ConsumerGroups: len(t.groups), ProducerGroups: len(t.producers)}
	for _, members := range t.groups {
		n.Consumers += len(members)
	}
	return n
}
