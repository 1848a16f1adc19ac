package clients

import (
	"maps"
	"slices"
	"sync/atomic"
)

// maxSendingGroups limits the producer groups that are tracked for one connection.
const maxSendingGroups = 256

// SendingGroup is a producer group that has sent over a connection that is still open. Heartbeats alone do not tell: a client may send
// for 30 s before its first one, and sends none to the VIP port.
type SendingGroup struct {
	Name            string
	Messages, Bytes atomic.Int64 // counted once an environment is set; Bytes are those of the bodies

	connections int // guarded by Senders.mu
}

// Sends records that a producer group sends over a caller's connection. It returns nil if the group is not tracked. Only the first call for
// a group and a connection locks or allocates.
func (s *Senders) Sends(c *Caller, group []byte) *SendingGroup {
	if c.Peer == nil || len(group) == 0 {
		return nil
	}
	c = c.connection()
	if g := c.sendingGroup(group); g != nil {
		return g
	}
	return s.addSendingGroup(c, group)
}

func (c *Caller) sendingGroups() []*SendingGroup {
	if list := c.sending.Load(); list != nil {
		return *list
	}
	return nil
}

func (c *Caller) sendingGroup(name []byte) *SendingGroup {
	for _, g := range c.sendingGroups() {
		if g.Name == string(name) {
			return g
		}
	}
	return nil
}

func (s *Senders) addSendingGroup(c *Caller, name []byte) *SendingGroup {
	if len(name) > maxClient || len(c.sendingGroups()) >= maxSendingGroups {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := c.sendingGroup(name); g != nil || c.disconnected {
		return g
	}
	g := s.sending[string(name)]
	if g == nil {
		g = &SendingGroup{Name: string(name)}
		s.sending[g.Name] = g
	}
	g.connections++
	c.sending.Store(new(append(slices.Clip(c.sendingGroups()), g)))
	return g
}

// removeSendingGroups forgets the groups of a connection that has ended. REQUIRES: mu.
func (s *Senders) removeSendingGroups(c *Caller) {
	for _, g := range c.sendingGroups() {
		if g.connections--; g.connections == 0 {
			delete(s.sending, g.Name)
		}
	}
	c.sending.Store(nil)
	c.disconnected = true
}

// ProducerGroup is what is known of a producer group with connected clients.
type ProducerGroup struct {
	Name            string
	Members         int
	Messages, Bytes int64 // see SendingGroup
}

// ProducerGroups lists the groups that connected clients have named in a heartbeat or a send, by name.
func (s *Senders) ProducerGroups() (list []ProducerGroup) {
	groups := map[string]ProducerGroup{}
	s.clients.mu.RLock()
	for name, members := range s.clients.producers {
		groups[name] = ProducerGroup{Name: name, Members: len(members)}
	}
	s.clients.mu.RUnlock()
	s.mu.Lock()
	for name, g := range s.sending {
		groups[name] = ProducerGroup{name, max(groups[name].Members, g.connections), g.Messages.Load(), g.Bytes.Load()}
	}
	s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		list = append(list, groups[name])
	}
	return list
}

// IsMember reports whether a caller consumes as a group. A connection without heartbeats, such as one to the VIP port, counts if a member has its address.
func (s *Senders) IsMember(c *Caller, group string) bool {
	if client := c.Client(); client != nil {
		return s.clients.Consumer(client, group) != nil
	}
	found, sure := s.clients.At(group, nil, c.Addr.Addr(), func(string) *Client { return nil })
	return found != nil || !sure
}
