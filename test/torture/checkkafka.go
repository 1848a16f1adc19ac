package torture

import "slices"

// The anomalies that Jepsen looks for in Kafka-like systems, as far as the common rules lack them. Those find lost and unseen writes ("stored" and
// "delivered"), duplicates ("stored once"), inconsistent offsets ("offsets") and aborted reads ("never visible").

// step is an acknowledged send or a delivery of a Kafka client, among those in its partition.
type step struct {
	offset   int64
	previous *event // of the same producer, or of the same member and assignment; nil for the first
}

// checkSendOrder requires that the offsets of a producer's sends rise in each partition, whatever their keys.
func checkSendOrder(c *checker, m *message) {
	for _, e := range m.events {
		if before := c.comparable(e, sent); before != nil && e.step.offset <= before.step.offset {
			c.violate("send order", nil, []*message{before.message, m}, "%s has got offset %d for %s, after %d", e.actor, e.step.offset, m, before.step.offset)
		}
	}
}

// checkPolls requires that a member gets the offsets of a partition one after the other for as long as it has that partition.
func checkPolls(c *checker, m *message) {
	for _, e := range m.events {
		before := c.comparable(e, delivered)
		if before == nil {
			continue
		}
		switch from, to, both := before.step.offset, e.step.offset, []*message{before.message, m}; {
		case to <= from:
			c.violate("poll order", e.group, both, "%s has gone back from offset %d to %d", e.actor, from, to)
		case to > from+1 && !c.followsExpired(e):
			c.violate("poll skip", e.group, both, "%s has skipped from offset %d to %d", e.actor, from, to)
		}
	}
}

// comparable returns the previous step of an event of a kind, unless a loss may have taken its offset back, or a shard was removed in between.
func (c *checker) comparable(e *event, kind eventKind) *event {
	if e.kind != kind || e.step == nil || e.step.previous == nil {
		return nil
	}
	before := e.step.previous
	sameQueue := before.place.known() && before.place.sameQueue(e.place)
	if c.displaced(before.message) || c.disturbed(before.start, e.end, func(removal *event) bool {
		return removesShard(removal) && (!sameQueue || removal.place.shard == e.place.shard) // a new shard of that name begins at offset 0
	}) {
		return nil
	}
	return before
}

// followsExpired reports whether retention may have deleted the offset before that of a delivery.
func (c *checker) followsExpired(e *event) bool {
	if !e.place.known() || c.removed(e.message, e.place.shard) {
		return c.disturbed(0, e.end, having(Expires))
	}
	return c.topic.expired(place{e.place.shard, e.place.queue, e.place.offset - 1})
}

// passed reports whether a message has taken the offset of one that a Kafka member got before a loss. Without leader epochs the member goes on
// behind that offset.
func (c *checker) passed(g *group, m *message) bool {
	if !g.feature.kafka || len(c.losses) == 0 {
		return false
	}
	return slices.ContainsFunc(c.events, func(e *event) bool {
		return e.kind == delivered && e.group == g && e.message != m && slices.ContainsFunc(m.copies, func(at place) bool {
			return at.offset == e.step.offset && (!e.place.known() || e.place == at)
		}) && c.displaced(e.message)
	})
}
