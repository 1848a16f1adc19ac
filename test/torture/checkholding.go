package torture

import (
	"slices"

	"github.com/metaqio/metaq/client/admin"
)

// Retention waits for a group from its first offset on. So it excuses a message that a group lacks only after a purge, or if the group may
// have had no offset yet.

const firstOffsetsName = "first offsets"

// liteQueue is a lite topic in one shard.
type liteQueue struct{ name, shard string }

func (t *topic) liteTopic(name string) string { return "%LMQ%$" + t.name + "$" + name }

// purged reports whether an operator has asked for the deletion of the topic's messages.
func (c *checker) purged() bool {
	return slices.ContainsFunc(c.expiries, func(e *event) bool { return e.topic != nil })
}

// unlessHeld withdraws the excuse of retention for a message that the group was holding.
func (c *groupChecker) unlessHeld(m *message, why excuse) excuse {
	return why.when(why != retention || c.purged() || !c.holds(m))
}

// holds reports whether the group is known to have had an offset that holds a message, before retention began to delete.
func (c *groupChecker) holds(m *message) bool {
	at := liteQueue{m.lite, m.shard()}
	held, known := c.held[at]
	if !known {
		held = c.findHold(m)
		c.held[at] = held
	}
	return held
}

// findHold reads all messages of the topic. Its result depends only on the shard and the lite topic of m.
func (c *groupChecker) findHold(m *message) bool {
	g := c.group
	if g.queue || slices.ContainsFunc(c.replays, func(e *event) bool {
		return e.feature == firstOffsetsName && e.group.topic == c.topic && e.outcome == succeeded && !c.losses.overlaps(e.start, e.end)
	}) {
		return true
	}
	return m.shard() != "" && len(c.expiries) > 0 && slices.ContainsFunc(c.topic.messages, func(other *message) bool {
		return other.shard() == m.shard() && (g.feature.name != liteName || other.lite == m.lite) && slices.ContainsFunc(other.find(handled, g, succeeded), func(e *event) bool {
			committed := e.end + aftermath
			return committed < c.expiries[0].start && !c.changes.overlaps(e.end, committed) && !c.outages.overlaps(e.start, committed) && !c.losses.overlaps(e.start, committed)
		})
	})
}

// readLiteStarts asks each shard for the first offsets of the topic's lite topics.
func (a *actor) readLiteStarts() (map[liteQueue]int, error) {
	starts := map[liteQueue]int{}
	if !slices.ContainsFunc(a.topic.groups, func(g *group) bool { return g.feature.name == liteName }) {
		return starts, nil
	}
	shards, err := a.route()
	if err != nil {
		return nil, err
	}
	reader, err := a.connectReader()
	if err != nil {
		return nil, err
	}
	defer func() { _ = reader.Close() }() // it has only read
	for _, shard := range shards {
		for _, name := range liteTopics {
			first, _, err := reader.Bounds(a.ctx, admin.Queue{Topic: a.topic.liteTopic(name), Broker: shard.BrokerName})
			if err != nil {
				return nil, err
			}
			starts[liteQueue{name, shard.BrokerName}] = int(first)
		}
	}
	return starts, nil
}

// expiredEntry excuses a message that its topic still has, if its lite topic begins behind it: fewer of the lite topic's messages precede
// that one than retention has deleted.
func (c *groupChecker) expiredEntry(m *message) excuse {
	return c.unlessHeld(m, retention.when(c.group.feature.name == liteName && slices.ContainsFunc(m.copies, func(at place) bool {
		expired := c.topic.liteStarts[liteQueue{m.lite, at.shard}]
		for i := 0; i < len(c.topic.messages) && expired > 0; i++ {
			other := c.topic.messages[i]
			if other.lite == m.lite && slices.ContainsFunc(other.copies, func(p place) bool { return below([]place{at}, p) }) {
				expired--
			}
		}
		return expired > 0
	})))
}

// expiredLetter excuses the lack of a dead letter after a time at which it may have been resent. It is then no longer new, and retention deletes it.
func (c *groupChecker) expiredLetter(m *message) excuse {
	resent := slices.ContainsFunc(c.replays, func(e *event) bool { return e.feature == resendName && e.end > m.events[0].start })
	return retention.when(resent && c.expiresBy(forever) && c.mayBeDead(m, forever))
}

// mayHaveLetter reports whether the group has a dead letter of a message, or retention may have deleted that.
func (c *groupChecker) mayHaveLetter(m *message) bool {
	return m.find(deadLetter, c.group) != nil || len(m.copies) == 0 || c.expiredLetter(m) == retention
}
