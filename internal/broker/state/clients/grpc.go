package clients

import (
	"maps"
	"slices"
)

// ConsumePop is the type of a consumer that only pops.
const ConsumePop = "CONSUME_POP"

// Puller finds a connected member that pulls a topic. popMode says that members pop the topic if they let the server assign their queues.
func (t *Table) Puller(group, topic string, popMode bool) (m Member, found bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for c := range t.rosterOf(group).pullers {
		n := c.consumers[group]
		_, divides := c.divides[group]
		if n.Of([]byte(topic)) != nil && (!popMode || divides || n.Model == Broadcasting || n.Type == ConsumeActively) {
			return Member{c, n}, true
		}
	}
	return m, false
}

// RecordDividesQueues records that a member divides the queues of a group itself, as it does when it asks for its partners. c may be nil.
func (t *Table) RecordDividesQueues(c *Client, group string) {
	if c == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.consumers[group] != nil {
		put(&c.divides, group)
	}
}

// arbitrate chooses between the connections of a gRPC client: one with a telemetry stream replaces those without. It returns the groups that
// have changed, and whether the heartbeat is to be taken in. REQUIRES: mu.
func (t *Table) arbitrate(c *Client, h *Heartbeat) (changed []string, accepted bool) {
	if !h.IfAbsent && !c.Traits().SpreadsCalls {
		return nil, true
	}
	accepted = true
	for _, other := range t.connectionsWithSameID(c, h) {
		switch {
		case !c.mayReplace(other):
		case h.IfAbsent:
			accepted = false
			if c.seen.After(other.seen) { // the heartbeat still shows that the client lives
				other.seen = c.seen
			}
		case other.provisional:
			changed = append(changed, t.leaveLocked(other, "", "", true)...)
		}
	}
	c.provisional = h.IfAbsent
	if !accepted {
		changed = t.leaveLocked(c, "", "", true)
	}
	return changed, accepted
}

// connectionsWithSameID lists the other connections with the client's ID. A single server has no index of IDs, so the heartbeat's groups
// are searched too.
// REQUIRES: mu.
func (t *Table) connectionsWithSameID(c *Client, h *Heartbeat) (list []*Client) {
	all := slices.AppendSeq(slices.Collect(maps.Keys(t.byID[c.ID])), maps.Keys(t.producersByID[c.ID]))
	for _, n := range h.Consumers {
		all = append(all, t.rosterOf(n.Group).byID[c.ID]...)
	}
	for _, other := range all {
		if other != c && !slices.Contains(list, other) {
			list = append(list, other)
		}
	}
	return list
}
