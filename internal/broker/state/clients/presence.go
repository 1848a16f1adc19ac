package clients

import (
	"slices"
	"time"
)

// Presence is what a leader knows of a gRPC member, whichever connections its calls come through.
type Presence byte

// The states of a member.
const (
	Absent  Presence = iota
	Present          // it has a telemetry stream, or has had one and has just sent a heartbeat
	Heard            // it has just sent a heartbeat, and is not known to have had a stream
	Left             // it has unregistered
)

// heardTime is how long a heartbeat shows that a member lives. The official push consumers send one every 10 s.
const heardTime = 15 * time.Second

type memberKey struct{ group, id string }

// lastHeard is a member's last heartbeat, or its unregistration. It outlasts the connection, which a balancer may have opened for that one call.
type lastHeard struct {
	at       time.Time
	left     bool
	streamed bool // some heartbeat came from a session with a telemetry stream
}

// recordHeartbeat records the heartbeat of a gRPC client. REQUIRES: mu.
func (t *Table) recordHeartbeat(c *Client, h *Heartbeat) {
	if !c.Traits().SpreadsCalls {
		return
	}
	for _, n := range h.Consumers {
		key := memberKey{n.Group, c.ID}
		if last, known := t.heard[key]; c.seen.After(last.at) && (known || len(t.heard) < maxDepartures) {
			t.heard[key] = lastHeard{at: c.seen, streamed: last.streamed || !h.IfAbsent}
		}
	}
}

func (t *Table) recordDeparture(group, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.heard[memberKey{group, id}]; known {
		t.heard[memberKey{group, id}] = lastHeard{at: time.Now(), left: true}
	}
}

// Presence reports whether a gRPC client is a member of a group.
func (t *Table) Presence(group, id string) Presence {
	t.mu.RLock()
	defer t.mu.RUnlock()
	switch last := t.heard[memberKey{group, id}]; {
	case last.left:
		return Left
	case time.Since(last.at) < heardTime && last.streamed, slices.ContainsFunc(t.rosterOf(group).byID[id], func(c *Client) bool { return !c.provisional }):
		return Present
	case time.Since(last.at) < heardTime:
		return Heard
	}
	return Absent
}

// TopicsOf lists the topics that a member subscribes.
func (t *Table) TopicsOf(group, id string) []string {
	if c := t.Newest(group, id); c != nil {
		return t.Consumer(c, group).Topics()
	}
	return nil
}

// Topics lists the topics that the consumer subscribes to. c may be nil.
func (c *Consumer) Topics() (names []string) {
	for i := 0; c != nil && i < len(c.Subscriptions); i++ {
		names = append(names, c.Subscriptions[i].Topic)
	}
	return names
}
