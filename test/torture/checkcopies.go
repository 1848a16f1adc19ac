package torture

import (
	"slices"

	"github.com/metaqio/metaq/client/admin"
	wire "github.com/metaqio/metaq/message"
)

// The archive keeps a message, but not its retry, its dead letter or its entry in a lite topic. A group may lack as many messages as retention
// has deleted from those queues.

// copyQueue is such a queue.
type copyQueue struct{ topic, shard string }

// queueBounds are the first offset of a queue, and the next one.
type queueBounds struct{ first, next int }

func (g *group) retryTopic() string {
	if g.leased {
		return wire.PopRetryTopicV2(g.name, g.topic.name)
	}
	return wire.RetryTopic(g.name)
}

func (t *topic) liteTopic(name string) string { return "%LMQ%$" + t.name + "$" + name }

// readCopyBounds asks each shard of an archived topic for the bounds of the groups' queues.
func (a *actor) readCopyBounds() (map[copyQueue]queueBounds, error) {
	bounds := map[copyQueue]queueBounds{}
	if !a.topic.keptForEver() {
		return bounds, nil
	}
	var names []string
	for _, g := range a.topic.groups {
		names = append(names, g.retryTopic(), wire.DLQTopic(g.name))
		if g.feature.name == liteName {
			for _, name := range liteTopics {
				names = append(names, a.topic.liteTopic(name))
			}
		}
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
		for _, name := range names {
			first, next, err := reader.Bounds(a.ctx, admin.Queue{Topic: name, Broker: shard.BrokerName})
			if err != nil {
				return nil, err
			}
			bounds[copyQueue{name, shard.BrokerName}] = queueBounds{int(first), int(next)}
		}
	}
	return bounds, nil
}

// countExpiredCopies leaves out the retries that the members have popped.
func (c *groupChecker) countExpiredCopies() {
	g := c.group
	popped := map[string]int{} // by shard
	for _, m := range c.topic.messages {
		attempts := map[int]bool{}
		for _, d := range m.find(delivered, g) {
			if g.leased && d.attempt > 1 && !c.losses.overlaps(m.events[0].start, d.end) {
				attempts[d.attempt] = true
			}
		}
		popped[m.shard()] += len(attempts)
	}
	c.expiredCopies = map[copyQueue]int{}
	if c.topic.retained {
		return
	}
	for q, bounds := range c.topic.copyBounds {
		switch q.topic {
		case g.retryTopic():
			c.expiredCopies[q] = max(min(bounds.first, bounds.next-popped[q.shard]), 0)
		case wire.DLQTopic(g.name):
			c.expiredCopies[q] = bounds.first
		}
	}
}

// unusedCopies is how many further messages the group could have missed unnoticed.
func (c *groupChecker) unusedCopies() (count int) {
	for _, n := range c.expiredCopies {
		count += n
	}
	return count
}

// lostCopy excuses a message whose entry in a lite topic has expired. A missing one may also claim an expired retry or dead letter.
func (c *groupChecker) lostCopy(m *message, missing bool) excuse {
	if c.expiredEntry(m) {
		return expiredCopy
	}
	if missing && !c.claimed[m.number] {
		g := c.group
		failures := m.find(handled, g, refused)
		retried := failures != nil || g.leased && (m.find(delivered, g) != nil || c.lostDeliveries(m, g.audited) > 0)
		retries, letters := g.retryTopic(), wire.DLQTopic(g.name)
		left, unseen := c.attemptsLeft(m, g.audited)
		c.claimed[m.number] = left <= 0 && c.claim(m, letters) || retried && c.claim(m, retries) || left <= unseen && c.claim(m, letters)
	}
	return expiredCopy.when(c.claimed[m.number])
}

func (c *groupChecker) claim(m *message, topic string) bool {
	for _, at := range m.copies {
		if q := (copyQueue{topic, at.shard}); c.expiredCopies[q] > 0 {
			c.expiredCopies[q]--
			return true
		}
	}
	return false
}

// expiredEntry reports whether a lite topic begins behind a message: fewer of its messages precede that one than retention has deleted.
func (c *groupChecker) expiredEntry(m *message) bool {
	return c.group.feature.name == liteName && slices.ContainsFunc(m.copies, func(at place) bool {
		expired := c.topic.copyBounds[copyQueue{c.topic.liteTopic(m.lite), at.shard}].first
		for i := 0; i < len(c.topic.messages) && expired > 0; i++ {
			other := c.topic.messages[i]
			if other.lite == m.lite && slices.ContainsFunc(other.copies, func(p place) bool { return below([]place{at}, p) }) {
				expired--
			}
		}
		return expired > 0
	})
}

// mayHaveLetter reports whether the group has a dead letter of a message, or retention may have deleted that.
func (c *groupChecker) mayHaveLetter(m *message) bool {
	return m.find(deadLetter, c.group) != nil || len(m.copies) == 0 || slices.ContainsFunc(m.copies, func(at place) bool {
		return c.topic.copyBounds[copyQueue{wire.DLQTopic(c.group.name), at.shard}].first > 0
	})
}
