package torture

import (
	"cmp"
	"slices"
	"time"
)

// The rules about what a group has to get, and when.

// groupChecker applies the rules to one group.
type groupChecker struct {
	*checker
	group            *group
	changes, replays timeline // of members; resets and resends
	hangs            timeline // slow handlings
	reread           timeline // deliveries to a Kafka member whose offsets a loss may have given to other messages
	restarts         []restart

	resent map[resendCase]bool // the results of mayBeResent for the message that is being checked
	held   map[liteQueue]bool  // the results of holds
}

func newGroupChecker(c *checker, g *group) *groupChecker {
	own := c.disturbances.where(func(e *event) bool { return e.group != nil && e.group.name == g.name })
	k := &groupChecker{checker: c, group: g, replays: own.where(having(Replays)), resent: map[resendCase]bool{}, held: map[liteQueue]bool{}}
	k.changes = own.where(func(e *event) bool { return e.kind == membership && (e.group == g || !g.broadcast) })
	for _, m := range c.topic.messages {
		k.hangs = append(k.hangs, m.find(handled, g).where(func(e *event) bool { return e.end-e.start > syncTime/10 })...)
		if g.feature.kafka && c.displaced(m) {
			k.reread = append(k.reread, m.find(delivered, g)...)
		}
	}
	slices.SortStableFunc(k.hangs, func(a, b *event) int { return cmp.Compare(a.start, b.start) })
	k.findRestarts()
	return k
}

func (c *groupChecker) checkMessage(m *message) {
	clear(c.resent)
	c.checkNotEarly(m)
	c.checkDelivered(m)
	c.checkDeadLetter(m)
	if c.group.queue {
		c.checkRedelivered(m)
		c.checkQueueOrder(m)
	}
	if c.group.leased {
		c.checkAcknowledgements(m)
		c.checkLeases(m)
	} else {
		c.checkRepeats(m)
	}
}

// checkNotEarly allows a delay to be short by as much as a clock was wrong. No clock commits a transaction.
func (c *groupChecker) checkNotEarly(m *message) {
	deliveries := m.find(delivered, c.group)
	if m.due == 0 || deliveries == nil {
		return
	}
	arrival := deliveries[0].end
	early, shift := m.due-arrival-timeResolution, c.clockShifts.shift(m.events[0].start-clockLag, min(arrival, m.due))
	if c.breaks("not early", early > 0, shiftedClock.when(m.delay > 0 && shift > max(early, 0))) {
		c.violate("not early", c.group, []*message{m}, "%s has got %s before %.3f", c.group, m, m.due.Seconds())
	}
}

func (c *groupChecker) checkDelivered(m *message) {
	g := c.group
	if !g.subscribes(m) || len(m.copies) == 0 && c.absences[m.number] == noExcuse {
		return
	}
	dead := g.dead[m.number] || g.queue && m.find(deadLetter, g) != nil // nobody resends those of a queue
	missing := !dead && m.find(handled, g, succeeded) == nil
	why := cmp.Or(c.goneUnread(m), announcedLoss.when(c.lostRetry(m) || c.lostRejection(m) || c.passed(m)), c.expiredEntry(m))
	if c.breaks("delivered", missing, why) {
		c.await("delivered", g, m, "%s has not handled %s, and has no dead letter of it", g, m)
	}
}

// goneUnread finds the cause for which a message may have left the topic before the group had it. The removal of a shard waits for groups,
// but not for broadcast members that are away.
func (c *groupChecker) goneUnread(m *message) excuse {
	if len(m.copies) > 0 || c.group.queue && c.topic.fanOut != nil {
		return noExcuse
	}
	if c.absences[m.number] != removedShard {
		return c.unlessHeld(m, c.absences[m.number])
	}
	for _, s := range c.removedShards(m) {
		from, to := s.removal.start-aftermath, s.removal.end
		if why := c.unlessHeld(m, retention.when(c.expiresBy(to))); why != noExcuse {
			return why
		}
		if c.group.broadcast && (c.changes.overlaps(from, to) || c.faults.overlaps(from, to)) {
			return removedShard
		}
	}
	return noExcuse
}

// lostRetry reports whether a loss may have taken the last copy that a member has sent back.
func (c *groupChecker) lostRetry(m *message) bool {
	failures := m.find(handled, c.group, refused)
	if c.group.leased || failures == nil {
		return false
	}
	last := failures[len(failures)-1].end
	return c.undone(last, c.outages.afterGap(last, syncTime), m.shard())
}

// checkDeadLetter requires that a message has had its attempts before it becomes a dead letter.
func (c *groupChecker) checkDeadLetter(m *message) {
	letters := m.find(deadLetter, c.group)
	if letters == nil {
		return
	}
	near := max(letters[0].start, m.events[0].start) // overlapping steps of a clock may date the letter long before its message
	stored := letters[0].start + min(c.clockShifts.shift(near-Patience, near+Patience), near+Patience-letters[0].start)
	missing, unseen := c.attemptsLeft(m, stored+timeResolution)
	if c.breaks("dead letter", missing > 0, lostDelivery.when(unseen >= max(missing, 1))) {
		c.violate("dead letter", c.group, []*message{m}, "%s has a dead letter of %s, with %d attempts left", c.group, m, missing)
	}
}

// attemptsLeft returns the attempts that the members have not used before a time, and how many may have ended without reaching a handler.
func (c *groupChecker) attemptsLeft(m *message, before time.Duration) (left, unseen int) {
	g, from := c.group, m.events[0].start
	if g.endless {
		return 1 - len(m.find(rejected, g).during(0, before)), 0
	}
	if !g.leased {
		if g.feature.java { // the driver fails the deliveries of a client that stops
			unseen = len(c.changes.during(from, before))
		}
		return maxRetries - len(m.find(handled, g, refused).during(0, before)), unseen
	}
	deliveries := m.find(delivered, g).where(func(d *event) bool { return d.end <= before })
	return maxRetries + 1 - len(deliveries), c.lostDeliveries(m, before)
}

// lostDeliveries returns how many leases of a message may have begun before a time without reaching a handler.
func (c *groupChecker) lostDeliveries(m *message, before time.Duration) (count int) {
	from := m.events[0].start
	for _, e := range slices.Concat(c.changes.during(from-pollTime, before), c.outages.on(m.shard()).during(from, before)) {
		count += 1 + int((min(e.end, before)-max(e.start, from))/leaseTime)
	}
	var hanging time.Duration // a lease may end while its message waits in the client
	for _, e := range c.hangs.during(from, before) {
		hanging += min(e.end, before) - e.start
	}
	count += int(hanging.Round(leaseTime) / leaseTime)
	if !c.group.renewed && !c.group.feature.java && !c.clockShifts.overlaps(from, before) {
		count = min(count, int((before-from)/leaseTime)) // nobody ends such a lease early
	}
	return count
}

// mayBeDead reports whether a message may have had all its attempts before a time.
func (c *groupChecker) mayBeDead(m *message, before time.Duration) bool {
	left, unseen := c.attemptsLeft(m, before)
	return left <= unseen
}
