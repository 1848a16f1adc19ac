package torture

import (
	"cmp"
	"slices"
	"time"
)

// The rules about what a topic stores.

// How often, and after what time without an answer, the Go client repeats a send by default.
const clientRetries, clientTimeout = 2, 3 * time.Second

// storedBy returns the time after which a send puts no copy into a queue.
func (c *checker) storedBy(send *event) time.Duration {
	m, by := send.message, send.end
	switch {
	case m.due > 0 && m.delay == 0: // a transaction may wait for a check
		by = c.outages.afterGap(send.end, routeAge)
	case send.outcome == unknown || send.spooled || m.delay > 0:
		due := send.end + m.delay
		by = c.outages.afterGap(due+min(c.clockShifts.shift(send.start, due), Patience), reactionTime)
	}
	if i := slices.IndexFunc(m.events, ofKind(delivered)); i >= 0 && by > send.end && len(m.find(sent, nil)) == 1 && !m.repeated {
		by = min(by, m.events[i].end)
	}
	return by
}

// minCopies returns how many copies of a message have to be stored, and why an acknowledged send does not count.
func (c *checker) minCopies(m *message) (least int, why excuse) {
	for _, e := range m.find(sent, nil, succeeded) {
		storedBy := e.end
		if e.spooled { // a spool has one copy, which leaves the node as soon as that reaches a leader
			storedBy = c.storedBy(e)
		}
		lost := cmp.Or(
			lostSpool.when(e.spooled && c.lostDisks.overlaps(e.start, storedBy)),
			announcedLoss.when(!m.synced && c.undone(e.start, e.end, e.place.shard)),
		)
		if lost == noExcuse {
			least++
		}
		why = cmp.Or(why, lost)
	}
	if m.topic.deduplicates() && least > 0 {
		least, why = 1, noExcuse
	}
	if m.find(recalled, nil, succeeded, unknown) != nil {
		least, why = 0, noExcuse
	}
	if least == 0 && m.wasSeen() && !c.displaced(m) {
		return 1, noExcuse
	}
	return least, why
}

// maxCopies returns how many copies of a message may be stored, and why that is more than one, or more than none after a recall.
func (c *checker) maxCopies(m *message) (most int, why excuse) {
	sends := m.find(sent, nil, succeeded, unknown)
	for _, e := range sends {
		most++
		if m.repeated && (c.outages.overlaps(e.start, e.end) || e.end-e.start >= clientTimeout) {
			most += clientRetries
		}
		if slices.ContainsFunc(c.forks.on(e.place.shard).during(e.start, e.end), func(l *event) bool { return m.numbered || l.note == uncommitted }) {
			most, why = most+1, salvagedCopy // the client or a node has repeated the send, and the survivors and the salvage bring an attempt each
		}
		if m.isForwarded() && c.forks.overlaps(e.start, c.storedBy(e)) {
			most, why = 2*most, salvagedCopy // as for the copy of any binding
		}
	}
	why = cmp.Or(why, repeatedSend.when(most > 1))
	if m.topic.deduplicates() && most > 1 {
		if why = cmp.Or(announcedLoss.when(c.displaced(m)), retention.when(c.keyExpired(sends))); why == noExcuse {
			most = 1
		}
	}
	for _, e := range m.find(recalled, nil, succeeded) {
		if !c.losses.on(m.shard()).overlaps(e.start, e.end) && !c.forks.overlaps(m.events[0].start, e.end) {
			return 0, noExcuse
		}
		why = announcedLoss
	}
	return most, why
}

// keyExpired reports whether retention may have deleted the first copy of a message from the log, and so its key, before the last one came.
func (c *checker) keyExpired(sends timeline) bool {
	m := sends[0].message
	return (m.topic.keptForEver() || len(m.copies) < 2) && slices.ContainsFunc(sends, func(e *event) bool {
		last := c.storedBy(e)
		if m.repeated && c.hasUnansweredAttempt(e) {
			last = max(last, c.outages.afterGap(e.end, reactionTime))
		}
		return c.expiries.overlaps(sends[0].start, last)
	})
}

// hasUnansweredAttempt reports whether a request of a send may still be under way after the send has ended.
func (c *checker) hasUnansweredAttempt(send *event) bool {
	return send.outcome == unknown || (send.message.repeated || send.message.numbered) && c.outages.overlaps(send.start, send.end)
}

// checkAllCopies assigns the unclaimed offsets to delivered messages first, because those were stored. So a violation names a message that may be lost.
func (c *checker) checkAllCopies() {
	for _, wasDelivered := range []bool{true, false} {
		for _, m := range c.topic.messages {
			if m.wasDelivered() == wasDelivered && len(m.events) > 0 && c.checkExcess(m) {
				c.checkStored(m)
			}
		}
	}
	c.excuseAny("stored", retention, c.unclaimed)
}

// checkExcess requires that no message is stored more often than it was sent, and returns whether that holds.
func (c *checker) checkExcess(m *message) bool {
	most, why := c.maxCopies(m)
	if (most == 0 || m.find(recalled, nil, succeeded) != nil) && c.breaks("never visible", m.wasSeen(), why) {
		c.violate("never visible", nil, []*message{m}, "%s was refused, rolled back or recalled, but is visible", m)
		return false
	}
	if places := c.placesOf(m); most > 0 && c.breaks("stored once", len(places) > 1, why.when(max(len(places), 2) <= most)) {
		c.violate("stored once", nil, []*message{m}, "%s is at %v, and its sends explain only %d copies", m, places, most)
		return false
	}
	return true
}

// checkStored requires that an acknowledged message is stored, and that any message stays where it was seen.
func (c *checker) checkStored(m *message) {
	least, lost := c.minCopies(m)
	places := c.placesOf(m)
	if least == 0 && lost == noExcuse {
		return
	}
	var absences []excuse // one for each copy that the audit lacks
	for _, at := range places {
		if !slices.Contains(m.copies, at) {
			absences = append(absences, cmp.Or(retention.when(c.topic.expired(at)), c.removedFrom(m, at)))
		}
	}
	for range least - len(places) {
		absences = append(absences, c.explainUnplaced(m))
	}
	why := cmp.Or(append(absences, lost, removedShard.when(c.unauditedRemoval(m)))...).when(!slices.Contains(absences, noExcuse))
	if c.breaks("stored", absences != nil || len(places) == 0, why) {
		c.await("stored", nil, m, "%s needs %d copies, was seen at %v, and is at %v", m, least, places, m.copies)
	} else if absences != nil {
		c.absences[m.number] = why
	}
}

// explainUnplaced finds the cause for a missing copy whose place nobody knows.
func (c *checker) explainUnplaced(m *message) excuse {
	if c.unauditedRemoval(m) || c.displaced(m) && slices.ContainsFunc(c.removedShards(m), func(s *shardAudit) bool { return s.copies[m.number] != nil }) {
		return removedShard
	}
	if c.unclaimed <= 0 {
		return noExcuse
	}
	c.unclaimed--
	return retention
}

// checkOffsets requires that no offset has two messages, and counts the unclaimed ones.
func (c *checker) checkOffsets() {
	c.countExpired(c.topic.starts)
	for _, s := range c.topic.shardAudits {
		if !s.survived {
			c.countExpired(s.starts)
		}
	}
	for _, r := range c.topic.aborted {
		if below(c.startsFor(r.message, r.at), r.at) {
			c.unclaimed--
		}
	}
	owners := map[place]*message{}
	for _, m := range c.topic.messages {
		places := c.placesOf(m)
		for range len(m.places()) - len(places) {
			c.breaks("offsets", true, announcedLoss)
		}
		for _, at := range places {
			other := owners[at]
			if c.breaks("offsets", other != nil, removedShard.when(other != nil && c.removedBetween(other, m, at))) {
				c.violate("offsets", nil, []*message{other, m}, "%s has both %s and %s", at, other, m)
			}
			owners[at] = m
			if below(c.startsFor(m, at), at) {
				c.unclaimed--
			}
		}
	}
}

// countExpired requires that only retention moves the starts of queues.
func (c *checker) countExpired(starts []place) {
	for _, start := range starts {
		c.unclaimed += int(start.offset)
		if !c.expiresBy(forever) {
			c.violate("stored", nil, nil, "%s begins at %s without retention", c.topic, start)
		} else if c.topic.keptForEver() {
			c.violate("stored", nil, nil, "%s begins at %s although it is kept for ever", c.topic, start)
		}
	}
}

// checkBatch requires all messages of a batch or an XA branch, if one is stored. They share a shard and an entry of its log.
// Retention may have left only those that somebody awaits.
func (c *checker) checkBatch(m *message) {
	begun := slices.ContainsFunc(m.batch, func(other *message) bool { return other != m && len(other.copies) > 0 })
	consumed := c.absences[m.number] == retention && m.wasSeen()
	if begun && c.breaks("all or nothing", len(m.copies) == 0 && !consumed, noExcuse) {
		c.await("all or nothing", nil, m, "%s is missing, and other messages of its batch are stored", m)
	}
}

// checkCopied requires that a backup or an export has each copy of a message that was acknowledged before it began.
func (c *checker) checkCopied(rule string, copying *event, m *message, has, expired func(send *event) bool) {
	for _, send := range m.find(sent, nil, succeeded) {
		if send.end >= copying.start || !send.place.known() {
			continue
		}
		why := cmp.Or(
			announcedLoss.when(c.displaced(m)), removedShard.when(c.removals.on(send.place.shard).overlaps(send.start, copying.end) && !m.topic.keptForEver()),
			retention.when(!has(send) && c.expiresBy(copying.end) && expired(send)),
		)
		if c.breaks(rule, !has(send), why) {
			c.violate(rule, nil, []*message{m}, "%s was acknowledged at %s before the %s, which lacks it", m, send.place, rule)
		}
	}
}
