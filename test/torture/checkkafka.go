package torture

import (
	"cmp"
	"slices"
	"time"
)

// The anomalies that Jepsen looks for in Kafka-like systems, as far as the common rules lack them. Those find lost and unseen writes ("stored" and
// "delivered"), duplicates ("stored once"), inconsistent offsets ("offsets") and aborted reads ("never visible").

// step is an acknowledged send or a delivery of a Kafka client, among those in its partition.
type step struct {
	offset    int64
	partition int32
	previous  *event // of the same producer, or of the same member and assignment; nil for the first
}

// checkSendOrder requires that the offsets of a producer's sends rise in each partition, whatever their keys.
func checkSendOrder(c *checker, m *message) {
	for _, e := range m.events {
		if before, why := c.previousStep(e, sent); before != nil && c.breaks("send order", e.step.offset <= before.step.offset, why) {
			c.violate("send order", nil, []*message{before.message, m}, "%s has got offset %d for %s, after %d", e.actor, e.step.offset, m, before.step.offset)
		}
	}
}

// checkPolls requires that a member gets the offsets of a partition one after the other for as long as it has that partition.
func checkPolls(c *checker, m *message) {
	for _, e := range m.events {
		before, why := c.previousStep(e, delivered)
		if before == nil {
			continue
		}
		from, to, both := before.step.offset, e.step.offset, []*message{before.message, m}
		if c.breaks("poll order", to <= from, why) {
			c.violate("poll order", e.group, both, "%s has gone back from offset %d to %d", e.actor, from, to)
		}
		expired := retention.when(c.followsExpired(e))
		if expired == retention && (!c.topic.hasTransactions() || c.wasDeliveredBetween(m, from, to)) { // else those offsets may be aborted
			expired = c.groups[e.group].unlessHeld(m, expired)
		}
		if c.breaks("poll skip", c.offsetBefore(e) > from, cmp.Or(why, expired)) {
			c.violate("poll skip", e.group, both, "%s has skipped from offset %d to %d", e.actor, from, to)
		}
	}
}

// wasDeliveredBetween reports whether any consumer has had a record between two offsets of a message's queue.
func (c *checker) wasDeliveredBetween(m *message, from, to int64) bool {
	between := func(d *event) bool {
		return d.kind == delivered && d.place.known() && from < d.place.offset && d.place.offset < to && slices.ContainsFunc(m.places(), d.place.sameQueue)
	}
	return to > from+1 && slices.ContainsFunc(c.topic.messages, func(other *message) bool {
		return slices.ContainsFunc(other.events, between) && !c.losses.overlaps(other.events[0].start, forever)
	})
}

// previousStep returns that of an event of a kind, and the cause for which its offset may have been taken back.
func (c *checker) previousStep(e *event, kind eventKind) (*event, excuse) {
	if e.kind != kind || e.step == nil || e.step.previous == nil {
		return nil, noExcuse
	}
	before := e.step.previous
	lost := c.displaced(before.message) && c.losses.overlaps(before.message.events[0].start, e.end)
	// After a removal, the partition is another queue, or a new shard of that name begins at offset 0.
	removed := c.removals.on(cmp.Or(before.place.shard, before.message.shard())).overlaps(before.start, e.end) && !c.topic.keptForEver()
	renumbered := !sharesQueue(before.message, e.message) && c.removals.overlaps(before.start, e.end)
	return before, cmp.Or(announcedLoss.when(lost), removedShard.when(removed && len(before.message.copies) == 0 || renumbered))
}

func sharesQueue(one, other *message) bool {
	return one.shard() != "" && other.shard() != "" && one.places()[0].sameQueue(other.places()[0])
}

// offsetBefore returns the last offset before that of a delivery that is not aborted, or -1. With transactions, the audit
// tells, and the producers do for offsets that retention has deleted since.
func (c *checker) offsetBefore(e *event) int64 {
	if !c.topic.hasTransactions() {
		return e.step.offset - 1
	}
	if c.audited == nil {
		c.audited = map[place]bool{}
		for _, m := range c.topic.messages {
			for _, at := range m.copies {
				c.audited[at] = true
			}
		}
	}
	i := slices.IndexFunc(e.message.copies, func(at place) bool { return at.offset == e.step.offset })
	if i < 0 {
		return -1
	}
	at := e.message.copies[i]
	isAborted := func() bool {
		return slices.Contains(c.topic.abortedSteps, step{offset: at.offset, partition: e.step.partition})
	}
	for at.offset--; at.offset >= 0 && !c.audited[at] && (!c.topic.expired(at) || isAborted()); {
		at.offset--
	}
	return at.offset
}

// followsExpired reports whether retention may have deleted the offset before that of a delivery.
func (c *checker) followsExpired(e *event) bool {
	if c.topic.keptForEver() || !c.expiresBy(e.end) {
		return false
	}
	for _, at := range e.message.copies {
		if at.offset == e.step.offset {
			return c.topic.expired(place{at.shard, at.queue, c.offsetBefore(e)})
		}
	}
	return true // that copy is gone too
}

// passed reports whether a message has taken the offset of one that a Kafka member got before a loss. Without leader epochs the member goes on
// behind that offset. It may also have passed an aborted record that a takeover has lost.
func (c *groupChecker) passed(m *message) bool {
	hadOffset := func(e *event) bool {
		return e.message != m && e.step != nil && slices.ContainsFunc(m.copies, func(at place) bool {
			return at.offset == e.step.offset && (!e.place.known() || e.place == at)
		})
	}
	return slices.ContainsFunc(c.reread, hadOffset) || c.group.feature.kafka && slices.ContainsFunc(c.topic.forkedSends, hadOffset)
}

// restart says that a Kafka group has read a queue from its start again, because a loss has taken what the group had read there.
type restart struct {
	at   place
	loss *event
}

func (c *groupChecker) findRestarts() {
	if c.reread == nil {
		return
	}
	for _, m := range c.topic.messages {
		for _, d := range m.find(delivered, c.group) {
			places := c.placesOf(m) // retention may have deleted the message since
			i := slices.IndexFunc(places, func(at place) bool { return d.step != nil && at.offset == d.step.offset })
			if i < 0 || !c.mayBeginQueue(d, places[i]) {
				continue
			}
			for _, loss := range c.losses.on(places[i].shard).during(0, d.start) {
				if slices.ContainsFunc(c.reread, func(e *event) bool {
					return e.end < d.start && e.step != nil && e.step.offset > d.step.offset && (!e.place.known() || e.place.sameQueue(places[i])) &&
						loss.overlaps(e.message.events[0].start, e.end)
				}) {
					c.restarts = append(c.restarts, restart{places[i], loss})
				}
			}
		}
	}
}

// mayBeginQueue reports whether the place of a delivery may have been the first of its queue at that time.
func (c *checker) mayBeginQueue(d *event, at place) bool {
	if c.followsExpired(d) {
		return true
	}
	precedes := func(m *message) bool { // the audit cannot tell aborted offsets from deleted ones
		return slices.ContainsFunc(c.placesOf(m), func(other place) bool { return other.sameQueue(at) && other.offset < at.offset })
	}
	return c.offsetBefore(d) < 0 && (slices.Contains(d.message.copies, at) || !slices.ContainsFunc(c.topic.messages, precedes))
}

// restartsOver returns the losses after a time that have made the group read a message's queue again.
func (c *groupChecker) restartsOver(m *message, since time.Duration) (losses timeline) {
	for _, r := range c.restarts {
		if r.loss.end >= since && slices.ContainsFunc(m.places(), r.at.sameQueue) {
			losses = append(losses, r.loss)
		}
	}
	return losses
}
