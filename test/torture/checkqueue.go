package torture

import (
	"cmp"
	"slices"
)

// The rules that only the consumers of a queue have.

// checkRedelivered requires a cause for each further delivery that lacks the flag. It counts them, because a slow one may arrive after a later one.
func (c *groupChecker) checkRedelivered(m *message) {
	deliveries := m.find(delivered, c.group)
	if len(deliveries) < 2 {
		return
	}
	causes, unflagged := c.commonCauses(m, m.events[0].start), false
	for _, d := range deliveries {
		if unflagged {
			_, why := causes.find(d.end)
			if d.attempt == 1 {
				causes.use(d.end)
			}
			if c.breaks("redelivered", d.attempt == 1, why) {
				c.violate("redelivered", c.group, []*message{m}, "%s has got %s again at %.3f, without the flag", c.group, m, d.end.Seconds())
				return
			}
		}
		unflagged = unflagged || d.attempt == 1
		c.addLosses(causes, m, d.start, d.end)
		c.addPowerCuts(causes, d.start, d.end)
	}
}

// soleCopy returns the place of a message that cannot have had another one.
func (c *checker) soleCopy(m *message) (at place, ok bool) {
	if most, _ := c.maxCopies(m); most != 1 || len(m.copies) != 1 || len(m.places()) != 1 {
		return at, false
	}
	return m.copies[0], true
}

// checkQueueOrder requires that a consumer gets the first deliveries in the order of their queue. The rule "key order" says that this is the
// order of each publisher.
func (c *groupChecker) checkQueueOrder(m *message) {
	deliveries := m.find(delivered, c.group)
	at, ok := c.soleCopy(m)
	if !ok || deliveries == nil || deliveries[0].attempt != 1 {
		return
	}
	d := deliveries[0]
	for p := d.previous; p != nil; p = p.previous {
		if before, ok := c.soleCopy(p.message); ok && before.sameQueue(at) {
			if c.breaks("queue order", before.offset > at.offset, c.mayComeBackUnseen(d, at.shard)) {
				c.violate("queue order", c.group, []*message{m, p.message}, "%s has got %s after %s, both for the first time", d.actor, m, p.message)
			}
			return
		}
	}
}

// mayComeBackUnseen finds the cause for which a message may have been leased before its first delivery, without that counting as an attempt.
func (c *groupChecker) mayComeBackUnseen(d *event, shard string) excuse {
	from := d.message.events[0].start
	leaves := func(e *event) bool { // its node may notice that late
		return e.note != joins && e.start <= d.end+reactionTime && c.outages.afterGap(e.end, reactionTime) >= from
	}
	return cmp.Or(
		replay.when(c.replaysSince(d.message, from).overlaps(0, d.end)), announcedLoss.when(c.losses.on(shard).overlaps(from, d.end)),
		powerCut.when(c.powerCuts.overlaps(from, d.end)), changedMembers.when(slices.ContainsFunc(c.changes, leaves)),
	)
}

// lostRejection reports whether a loss may have taken a message from the queue of the dead letters, which may be on any shard.
func (c *groupChecker) lostRejection(m *message) bool {
	return slices.ContainsFunc(m.find(rejected, c.group), func(e *event) bool {
		end := e.end
		if e.outcome != succeeded {
			end = c.outages.afterGap(e.end, syncTime)
		}
		return c.undone(e.start, end, "")
	})
}
