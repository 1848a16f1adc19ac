package torture

import (
	"cmp"
	"slices"
	"time"
)

// The rules about the destinations of bindings.

// routeChecker compares a destination with its source.
type routeChecker struct {
	*checker
	*destination
	gone    []*shardReading
	found   map[int][]place // the copies by number, also those in the shards that are gone
	expired int             // offsets that retention has deleted from the destination, and that no message has claimed
	lost    int             // the same for the purged originals that the bindings count as lost
}

func (c *checker) checkDestination(d *destination) {
	r := &routeChecker{checker: c, destination: d, found: map[int][]place{}}
	r.addReading(d.audit)
	if !c.topic.keptForEver() { // no shard with its messages is removed
		r.gone = d.dropped()
	}
	for _, s := range r.gone {
		r.addReading(s.reading)
	}
	for _, b := range d.bindings {
		r.lost = max(r.lost, b.lost) // they wait together
	}
	if r.expired > 0 && (c.topic.keptForEver() || !c.expiries.where(func(e *event) bool { return e.topic == nil }).overlaps(0, forever)) {
		c.violate("routed", nil, nil, "%s has lost its first %d copies without retention", d.name, r.expired)
	}
	for _, m := range c.topic.messages {
		if len(m.events) > 0 && r.checkSurplus(m) {
			r.checkRouted(m)
		}
	}
	c.excuseAny("routed", retention, r.expired)
	r.checkOrder()
}

// addReading counts a copy once, although a removal that was called off and a later one have both read it.
func (c *routeChecker) addReading(r reading) {
	for number, places := range r.copies {
		for _, at := range places {
			if !slices.Contains(c.found[number], at) {
				c.found[number] = append(c.found[number], at)
			}
		}
	}
	for _, start := range r.starts {
		c.expired += int(start.offset)
	}
}

// bindingFor returns the oldest binding that selects a message, or nil.
func (c *routeChecker) bindingFor(m *message) *binding {
	if i := slices.IndexFunc(c.bindings, func(b *binding) bool { return b.made != nil && b.selects(m) }); i >= 0 {
		return c.bindings[i]
	}
	return nil
}

// window returns the times between which a binding begins.
func (b *binding) window() (from, to time.Duration) {
	switch b.start {
	case fromNow:
		return b.made.start - timeResolution, b.made.end
	case fromPast:
		return b.since - timeResolution, b.since + timeResolution
	case beforeLoad, fromEarliest:
	}
	return -1, -1
}

// forwardedBy returns when a binding was first seen without lag after a message was stored.
func (c *routeChecker) forwardedBy(m *message, b *binding) time.Duration {
	stored := b.made.end
	for _, send := range m.find(sent, nil, succeeded, unknown) {
		stored = max(stored, c.storedBy(send))
		if c.hasUnansweredAttempt(send) {
			stored = max(stored, c.outages.afterGap(send.end, reactionTime))
		}
	}
	if i := slices.IndexFunc(b.idle, func(at time.Duration) bool { return at > stored }); i >= 0 {
		return b.idle[i]
	}
	return forever
}

// forked reports whether a takeover may have lost a message, its copy, or the binding that has made the copy.
func (c *routeChecker) forked(m *message, b *binding) bool {
	return len(c.forks) > 0 && c.forks.overlaps(max(m.events[0].start, b.made.start), c.forwardedBy(m, b))
}

// checkSurplus requires that the destination has no more copies of a message than the source has given, and returns whether that holds.
func (c *routeChecker) checkSurplus(m *message) bool {
	copies, b := c.found[m.number], c.bindingFor(m)
	most, why := 0, noExcuse
	if b != nil {
		most, why = c.mostCopies(m, b, len(copies))
	}
	if c.breaks("routed once", len(copies) > most, why) {
		c.violate("routed once", nil, []*message{m}, "%s has %s at %v, and its source explains %d copies", c.name, m, copies, most)
		return false
	}
	return true
}

// mostCopies returns how many originals a binding is known to have had, and why there may be more copies.
func (c *routeChecker) mostCopies(m *message, b *binding, copies int) (most int, why excuse) {
	from, _ := b.window()
	places := c.placesOf(m)
	for _, at := range places {
		if seen := m.firstSeen(at); seen >= from || c.displaced(m) {
			most++
		} else if c.clockShifts.shift(0, b.made.end) >= from-seen {
			why = shiftedClock
		}
	}
	sends, _ := c.maxCopies(m)
	further := max(copies-most, 1)
	unseen := len(places)+further <= sends // an original that nobody has seen
	return most, cmp.Or(
		why.when(copies <= len(places)),
		salvagedCopy.when(sends > 0 && copies <= 2*sends && c.forked(m, b)),
		retention.when(unseen && len(c.topic.starts) > 0),
		removedShard.when(unseen && c.removedShards(m) != nil),
	)
}

// checkRouted requires a copy of each original that was sent after its binding's start.
func (c *routeChecker) checkRouted(m *message) {
	b, places := c.bindingFor(m), c.placesOf(m)
	if b == nil || len(places) == 0 {
		return
	}
	_, start := b.window()
	if m.events[0].start <= start {
		return
	}
	missing := len(places) - len(c.found[m.number])
	why := cmp.Or(
		shiftedClock.when(b.start == fromPast && c.clockShifts.shift(0, b.made.end) >= m.events[0].start-start),
		removedShard.when(c.goneUnread(m, b)),
		retention.when(c.expiredFirst(m, b)),
	)
	switch {
	case why != noExcuse || missing <= 0:
	case missing <= c.lost && len(m.copies) < len(places) && c.purged():
		c.lost, why = c.lost-missing, retention
	case missing <= c.expired:
		c.expired, why = c.expired-missing, retention
	}
	if c.breaks("routed", missing > 0, why) {
		c.await("routed", nil, m, "%s is at %v, and %s has it at %v", m, places, c.name, c.found[m.number])
	}
}

// goneUnread reports whether a removed shard may have taken an original before its binding was made, or a copy after the auditor's last reading.
func (c *routeChecker) goneUnread(m *message, b *binding) bool {
	return slices.ContainsFunc(c.gone, func(s *shardReading) bool {
		return max(m.events[0].start, b.made.start) <= s.removal.end && c.forwardedBy(m, b) >= s.complete
	}) || slices.ContainsFunc(c.removedShards(m), func(s *shardAudit) bool {
		return s.removal.start <= b.made.end && slices.ContainsFunc(c.placesOf(m), func(at place) bool { return at.shard == s.removal.place.shard })
	})
}

// expiredFirst reports whether retention may have deleted an original before its binding had started, which does not count that as lost.
func (c *routeChecker) expiredFirst(m *message, b *binding) bool {
	return m.events[0].start < b.made.end && c.expiresBy(b.made.end) && slices.ContainsFunc(c.placesOf(m), func(at place) bool { return below(c.startsFor(m, at), at) })
}

// routedCopy is a message with one original and one copy.
type routedCopy struct {
	*message
	binding  *binding
	from, to place
}

// checkOrder compares each copy with the previous one of its key in its source queue. Messages without a key count as one key.
// A binding that starts in the past brings its messages after those that an older one has copied.
func (c *routeChecker) checkOrder() {
	var list []routedCopy
	byNumber := map[int]routedCopy{}
	for _, m := range c.topic.messages {
		if copies := c.audit.copies[m.number]; len(c.found[m.number]) == 1 && len(copies) == 1 && len(m.copies) == 1 && len(m.places()) == 1 && c.bindingFor(m) != nil {
			byNumber[m.number] = routedCopy{m, c.bindingFor(m), m.copies[0], copies[0]}
			list = append(list, byNumber[m.number])
		}
	}
	lane := func(a, b routedCopy) int {
		return cmp.Or(
			cmp.Compare(a.binding.Name, b.binding.Name), cmp.Compare(a.sequence(), b.sequence()), cmp.Compare(a.from.shard, b.from.shard), cmp.Compare(a.from.queue, b.from.queue),
		)
	}
	slices.SortFunc(list, func(a, b routedCopy) int { return cmp.Or(lane(a, b), cmp.Compare(a.from.offset, b.from.offset)) })
	for i, later := range list {
		if i > 0 && lane(list[i-1], later) == 0 {
			c.checkCopyOrder(list[i-1], later, noExcuse)
		} else if earlier, ok := c.beforeResize(later, byNumber); ok {
			resize, end := c.queueChanges.where(having(Resizes))[0], c.forwardedBy(later.message, later.binding)
			c.checkCopyOrder(earlier, later, cmp.Or(
				announcedLoss.when(c.losses.overlaps(resize.start, end)),
				changedQueues.when(c.queueChanges.where(having(MovesKeys)).overlaps(min(resize.start, earlier.events[0].start)-routeAge, end)),
			))
		}
	}
}

// beforeResize returns the previous copy with the key, if a resize of the source has kept its order across two queues.
func (c *routeChecker) beforeResize(later routedCopy, byNumber map[int]routedCopy) (earlier routedCopy, ok bool) {
	if slices.ContainsFunc(features, func(f *feature) bool { return f.kafka && f.name == later.events[0].feature }) { // they follow no step of a resize
		return earlier, false
	}
	for m := later.follows; c.topic.resized != nil && m != nil; m = m.follows {
		if earlier, ok = byNumber[m.number]; ok && earlier.binding == later.binding {
			return earlier, c.keptAcrossQueues(m, later.message, earlier.from, later.from)
		}
	}
	return earlier, false
}

// checkCopyOrder requires that two copies are in one queue, and in the order of their originals.
func (c *routeChecker) checkCopyOrder(earlier, later routedCopy, why excuse) {
	b := earlier.binding
	why = cmp.Or(why, announcedLoss.when(c.forked(earlier.message, b) || c.forked(later.message, b)))
	changes := c.queueChanges.where(func(e *event) bool { return e.topic == nil })
	from := max(min(earlier.events[0].start, later.events[0].start), b.made.start)
	to := max(c.forwardedBy(earlier.message, b), c.forwardedBy(later.message, b))
	// The steps of a resize go on after its request.
	moved := changedQueues.when(c.routesChange(changes, from, to) || c.resize != nil && c.resize.start <= to)
	messages := []*message{earlier.message, later.message}
	if !earlier.to.sameQueue(later.to) {
		if c.breaks("routed in order", true, cmp.Or(why, moved)) {
			c.violate("routed in order", nil, messages, "%s has %s at %s, in another queue than %s at %s", c.name, later, later.to, earlier, earlier.to)
		}
	} else if c.breaks("routed in order", earlier.to.offset > later.to.offset, why) {
		c.violate("routed in order", nil, messages, "%s has %s at %s, before %s at %s", c.name, later, later.to, earlier, earlier.to)
	}
}
