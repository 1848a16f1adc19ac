package torture

import (
	"slices"
	"time"
)

// The rules about what a topic stores.

// clientRetries is how often the Go client repeats a send by default.
const clientRetries = 2

// bounds returns how many copies of a message may be stored. Each attempt with an unknown outcome explains one duplicate.
func (c *checker) bounds(m *message) (least, most int) {
	for _, e := range m.find(sent, nil, succeeded, unknown) {
		most++
		if m.repeated && c.disturbed(e.start-aftermath, e.end, affectsNodes) {
			most += clientRetries
		}
		if slices.ContainsFunc(c.losses, func(l *event) bool {
			return l.traits&Forks != 0 && l.overlaps(e.start, e.end) && (m.numbered || l.note == uncommitted)
		}) {
			most++ // the client or a node has repeated the send, and the survivors and the salvage bring an attempt each
		}
		// A spool has one copy, which leaves the node as soon as that reaches a leader.
		lost := e.spooled && c.disturbed(e.start, e.end+Patience, having(LosesDisk)) || !m.synced && c.undone(e.start, e.end, e.place)
		if e.outcome == succeeded && !lost {
			least++
		}
	}
	if m.topic.deduplicates() {
		if least = min(least, 1); !c.displaced(m) && !c.keyExpired(m) {
			most = min(most, 1)
		}
	}
	for _, e := range m.find(recalled, nil, succeeded, unknown) {
		if least = 0; e.outcome == succeeded && c.lossDuring(m.events[0].start, e.end, place{}) == nil {
			most = 0
		}
	}
	return least, most
}

// keyExpired reports whether retention may have deleted the first copy of a message, and so its key. Not all clients see places.
func (c *checker) keyExpired(m *message) bool {
	unplaced := slices.ContainsFunc(m.find(sent, nil, succeeded, unknown), func(e *event) bool { return !e.place.known() })
	if sends := m.find(sent, nil); m.topic.archived() && len(sends) > 1 { // the archive keeps the copy, but not its key
		return c.disturbed(sends[0].start, sends[len(sends)-1].end, having(Expires))
	}
	return slices.ContainsFunc(m.places(), m.topic.expired) || unplaced && len(m.copies) < 2 && c.disturbed(0, forever, having(Expires))
}

// removed reports whether the operator may have removed a shard with a copy of the message; "" stands for any shard.
func (c *checker) removed(m *message, shard string) bool {
	return len(m.events) > 0 && c.disturbed(m.events[0].start, forever, func(e *event) bool {
		return removesShard(e) && (shard == "" || e.place.shard == shard)
	})
}

// acknowledgedPlaces returns those that the cluster has named before a time, and has not given up since.
func (c *checker) acknowledgedPlaces(m *message, before time.Duration) (places []place) {
	for _, send := range m.find(sent, nil, succeeded) {
		if send.end < before && send.place.known() && !c.removed(m, send.place.shard) && !c.displaced(m) {
			places = append(places, send.place)
		}
	}
	return places
}

// checkAllCopies assigns the unclaimed offsets to delivered messages first, because those were stored. So a violation names a message that may be lost.
func (c *checker) checkAllCopies() {
	for _, wasDelivered := range []bool{true, false} {
		for _, m := range c.topic.messages {
			if m.wasDelivered() == wasDelivered {
				c.checkCopies(m)
			}
		}
	}
}

// checkCopies requires that an acknowledged message is stored where it was seen, and that no message is stored more often than it was sent.
func (c *checker) checkCopies(m *message) {
	least, most := c.bounds(m)
	places := c.placesOf(m)
	seen := len(places) > 0 || m.wasDelivered()
	switch {
	case most == 0 && seen:
		c.violate("never visible", nil, []*message{m}, "%s was refused, rolled back or recalled, but is visible", m)
	case len(places) > most:
		c.violate("stored once", nil, []*message{m}, "%s is at %v, and its sends explain only %d copies", m, places, most)
	case len(places) >= least || c.removed(m, ""):
	case c.unclaimed >= least-len(places):
		c.unclaimed -= least - len(places)
	default:
		c.await("stored", nil, m, "%s was acknowledged %d times, and is at %v", m, least, places)
	}
	for _, at := range places {
		if !slices.Contains(m.copies, at) && !c.topic.expired(at) && !c.removed(m, at.shard) {
			c.await("stored", nil, m, "%s is no longer at %s", m, at)
		}
	}
}

// checkOffsets requires that no offset has two messages, and counts the unclaimed ones.
func (c *checker) checkOffsets() {
	owners := map[place]*message{}
	for _, m := range c.topic.messages {
		for _, at := range c.placesOf(m) {
			if other := owners[at]; other != nil && !c.removed(other, at.shard) {
				c.violate("offsets", nil, []*message{other, m}, "%s has both %s and %s", at, other, m)
			}
			owners[at] = m
		}
	}
	for _, start := range c.topic.starts {
		if c.unclaimed += int(start.offset); !c.disturbed(0, forever, having(Expires)) {
			c.violate("stored", nil, nil, "%s begins at %s without retention", c.topic, start)
		} else if c.topic.archived() {
			c.violate("stored", nil, nil, "%s begins at %s although it is kept for ever", c.topic, start)
		}
	}
	for at, m := range owners {
		if c.topic.expired(at) && !c.removed(m, at.shard) {
			c.unclaimed--
		}
	}
}

// checkBatch requires all messages of a batch or an XA branch, if one is stored.
func (c *checker) checkBatch(m *message) {
	if len(m.copies) == 0 && !c.removed(m, "") && slices.ContainsFunc(m.batch, func(other *message) bool { return len(other.copies) > 0 }) {
		c.await("all or nothing", nil, m, "%s is missing, and other messages of its batch are stored", m)
	}
}

// firstPlace returns the lowest offset of a message whose copies are all in one queue, unless it is displaced.
func (c *checker) firstPlace(m *message) (first place) {
	if c.displaced(m) {
		return place{}
	}
	for i, at := range m.places() {
		if i > 0 && !at.sameQueue(first) {
			return place{}
		}
		if i == 0 || at.offset < first.offset {
			first = at
		}
	}
	return first
}

// checkKeyOrder requires that an acknowledged message is stored before the next one with its key, and in the same queue.
func (c *checker) checkKeyOrder(m *message) {
	if m.follows == nil || m.follows.find(sent, nil, succeeded) == nil {
		return
	}
	before, after := c.firstPlace(m.follows), c.firstPlace(m)
	if !before.known() || !after.known() {
		return
	}
	var end time.Duration
	for _, e := range m.find(sent, nil) {
		end = max(end, e.end)
	}
	start := m.follows.events[0].start
	age := routeAge
	if c.disturbed(start-routeAge, end, affectsNodes) { // a client keeps its route while no name server answers
		age = Patience
	}
	switch {
	case c.disturbed(start-age, end, having(MovesKeys)), !before.sameQueue(after) && c.disturbed(start-age, end, having(Resizes)):
	case !before.sameQueue(after):
		c.violate("key order", nil, []*message{m.follows, m}, "%s is in another queue than %s", m, m.follows)
	case before.offset > after.offset && !(m.repeated && c.disturbed(start, end, having(Throttles))):
		c.violate("key order", nil, []*message{m.follows, m}, "%s has overtaken %s", m, m.follows)
	}
}
