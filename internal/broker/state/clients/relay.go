package clients

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// After a change of leaders a client has a connection to each node that has led, and sends heartbeats only over the newest. The nodes replay the last
// heartbeat of every connection to a new leader. The table keeps such a client once: its newest heartbeat replaces the indirect connections with the
// same ID at other nodes. Two connections to one address, or a replaced one that goes on with heartbeats, are separate processes.

// Relay describes the path by which a client's connection reaches the leader in a cluster.
type Relay struct {
	Entry     netip.AddrPort // the address that the client has connected to
	Forwarded bool           // Entry belongs to another node
	// Unregister removes groups from the heartbeat that the entry node would replay; with two empty names, all. It must not block.
	Unregister func(clientID, producer, consumer string)

	replayed bool // the connection's last heartbeat was replayed; belongs to the table
}

// departure is a client's unregistration from a producer group or a consumer group.
type departure struct{ client, producer, consumer string }

// maxDepartures bounds the unregistrations that the table remembers.
const maxDepartures = 1 << 16

// replaceConnections removes the earlier connections of the client that sends a heartbeat, and returns their consumer groups. current is false if the
// heartbeat is replayed and the client has sent a newer one elsewhere. REQUIRES: mu.
func (t *Table) replaceConnections(c *Client, h *Heartbeat) (changed []string, current bool) {
	if c.relay.replayed = !h.Replayed.IsZero(); c.relay.replayed {
		for other := range t.byID[c.ID] {
			if other.relay.Entry != c.relay.Entry && other.seen.After(c.seen) && other.mayReplace(c) {
				c.rememberBroadcasts(slices.Values(h.Consumers))
				return t.replace(c), false
			}
		}
		t.omitDeparted(c, h)
	}
	c.distinct = c.distinct || c.replaced
	for other := range t.byID[c.ID] {
		if r := other.relay; r.Entry != c.relay.Entry && (r.Forwarded || r.replayed) && !other.distinct && c.mayReplace(other) {
			if h.KeepSubscriptions {
				inheritSubscriptions(h, other)
			}
			if other.Balances.Load() {
				c.Balances.Store(true)
			}
			changed = append(changed, t.replace(other)...)
		}
	}
	link(t.byID, c.ID, c)
	return changed, true
}

// replace removes a connection that its client no longer uses, and returns its consumer groups. REQUIRES: mu.
func (t *Table) replace(c *Client) []string {
	c.replaced = true
	c.rememberBroadcasts(maps.Values(c.consumers))
	c.relay.Unregister(c.ID, "", "")
	return t.leaveLocked(c, "", "", true)
}

func (c *Client) rememberBroadcasts(consumers iter.Seq[*Consumer]) {
	for consumer := range consumers {
		if consumer.Model == Broadcasting {
			put(&c.formerBroadcasts, consumer.Group)
		}
	}
}

// MayBeAbandoned reports whether a connection has sent no heartbeat since another one replaced it, or since a node replayed its last one.
func (t *Table) MayBeAbandoned(c *Client) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return c.relay != nil && (c.relay.replayed || c.replaced && !c.distinct)
}

// inheritSubscriptions completes a heartbeat that omits its subscriptions with those of the replaced connection.
func inheritSubscriptions(h *Heartbeat, from *Client) {
	for _, n := range h.Consumers {
		if old := from.consumers[n.Group]; old != nil {
			*n = *old
		}
	}
}

// omitDeparted removes the groups from a replayed heartbeat that the client has left since. REQUIRES: mu.
func (t *Table) omitDeparted(c *Client, h *Heartbeat) {
	left := func(producer, consumer string) bool {
		if !t.departed[departure{c.ID, producer, consumer}].After(h.Replayed) {
			return false
		}
		c.relay.Unregister(c.ID, producer, consumer)
		return true
	}
	h.Producers = slices.DeleteFunc(h.Producers, func(group string) bool { return left(group, "") })
	h.Consumers = slices.DeleteFunc(h.Consumers, func(n *Consumer) bool { return left("", n.Group) })
}

// leaveEverywhere removes a client from groups on its other connections, and returns the consumer groups that changed. caller may be nil.
func (t *Table) leaveEverywhere(caller *Client, id, producer, consumer string) (changed []string) {
	if producer == "" && consumer == "" {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.departed) < maxDepartures && max(len(id), len(producer), len(consumer)) <= maxClient {
		now := time.Now()
		if producer != "" {
			t.departed[departure{id, producer, ""}] = now
		}
		if consumer != "" {
			t.departed[departure{id, "", consumer}] = now
		}
	}
	for other := range t.byID[id] {
		if caller == nil || caller.relay == nil || other.relay.Entry != caller.relay.Entry && !other.distinct {
			other.relay.Unregister(id, producer, consumer)
			changed = append(changed, t.leaveLocked(other, producer, consumer, false)...)
		}
	}
	return changed
}

// expireDepartures forgets unregistrations that are older than any heartbeat that is still replayed.
func (t *Table) expireDepartures(before time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.departed, func(_ departure, at time.Time) bool { return at.Before(before) })
	maps.DeleteFunc(t.heard, func(_ memberKey, last lastHeard) bool { return last.at.Before(before) })
}
