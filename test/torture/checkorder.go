package torture

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The rules about the order of messages with one key.

// firstPlace returns the lowest offset of a message, and the cause for which that may not be the place of its first copy.
func (c *checker) firstPlace(m *message) (first place, why excuse) {
	for i, at := range m.places() {
		if i > 0 && !at.sameQueue(first) {
			why = repeatedSend
		} else if i == 0 || at.offset < first.offset {
			first = at
		}
	}
	return first, cmp.Or(announcedLoss.when(c.displaced(m)), why)
}

// checkKeyOrder requires that an acknowledged message is stored before the next one with its key, and in the same queue.
func (c *checker) checkKeyOrder(m *message) {
	if m.follows == nil || m.follows.find(sent, nil, succeeded) == nil {
		return
	}
	before, whyBefore := c.firstPlace(m.follows)
	after, whyAfter := c.firstPlace(m)
	if !before.known() || !after.known() {
		return
	}
	sends := slices.Concat(m.follows.find(sent, nil), m.find(sent, nil))
	start, end := sends[0].start, slices.MaxFunc(sends, func(a, b *event) int { return cmp.Compare(a.end, b.end) }).end
	why, moved := cmp.Or(whyBefore, whyAfter), changedQueues.when(c.routesChange(c.queueChanges, start, end))
	if c.breaks("key order", !before.sameQueue(after), cmp.Or(why, moved)) {
		c.violate("key order", nil, []*message{m.follows, m}, "%s is in another queue than %s", m, m.follows)
	}
	renewed := !slices.Contains(m.follows.copies, before) && c.removals.on(after.shard).overlaps(start, end)
	inFlight := m.repeated && m.events[0].start <= sends[0].end
	why = cmp.Or(why, moved.when(inFlight), removedShard.when(renewed))
	if before.sameQueue(after) && c.breaks("key order", before.offset > after.offset, why) {
		c.violate("key order", nil, []*message{m.follows, m}, "%s has overtaken %s", m, m.follows)
	}
}

// routesChange reports whether a producer may have learnt of one of the changes in an interval. A client keeps its route while no name server answers.
func (c *checker) routesChange(changes timeline, from, to time.Duration) bool {
	return slices.ContainsFunc(changes.during(from-Patience, to), func(e *event) bool { return c.downtimes.afterGap(e.end, routeAge) >= from })
}

// checkHandlingOrder requires that an ordered group begins a message only after it has handled the earlier ones with that key in the queue.
func (c *groupChecker) checkHandlingOrder() {
	if !c.group.ordered {
		return
	}
	type located struct {
		*message
		place
	}
	var list []located
	for _, m := range c.topic.messages {
		at, why := c.firstPlace(m)
		switch {
		case m.sequence() == "" || !at.known() || !c.group.subscribes(m):
		case why != noExcuse:
			c.breaks("handled in order", false, why)
		case !slices.Contains(m.copies, at) && c.removals.on(at.shard).overlaps(m.events[0].start, forever): // a new shard may have that name
			c.breaks("handled in order", false, removedShard)
		default:
			list = append(list, located{m, at})
		}
	}
	slices.SortStableFunc(list, func(a, b located) int {
		return cmp.Or(cmp.Compare(a.sequence(), b.sequence()), cmp.Compare(a.place.shard, b.place.shard), cmp.Compare(a.queue, b.queue), cmp.Compare(a.offset, b.offset))
	})
	for i := 1; i < len(list); i++ {
		if before, after := list[i-1], list[i]; before.sequence() == after.sequence() && before.sameQueue(after.place) {
			c.checkHandledBefore("handled in order", before.message, after.message, noExcuse)
		}
	}
}

// checkHandledBefore requires that a message is handled or dead before another one is begun. If that beginning is newer than the audit, the next
// audit decides: it may find the dead letter.
func (c *groupChecker) checkHandledBefore(rule string, earlier, later *message, why excuse) {
	g := c.group
	begun := later.find(handled, g)
	if begun == nil {
		return
	}
	at := begun[0].start
	done := slices.ContainsFunc(earlier.find(handled, g, succeeded), func(e *event) bool { return e.end <= at })
	dead := !done && c.mayBeDead(earlier, at)
	why = cmp.Or(why, announcedLoss.when(c.passed(earlier) || dead && c.lostRetry(earlier)), c.expiredEntry(earlier))
	if dead && earlier.find(deadLetter, g) != nil {
		done = true
	} else if dead {
		why = cmp.Or(why, c.expiredLetter(earlier))
	}
	// A later delivery shows that the message was still there, unless another member may have fetched it in advance.
	kept := func(d *event) bool { return d.start > at && (g.leased && d.lease > 0 || d.actor == begun[0].actor) }
	if !done && !slices.ContainsFunc(earlier.find(delivered, g), kept) {
		why = cmp.Or(why, c.unlessHeld(earlier, c.absences[earlier.number]))
	}
	if c.breaks(rule, !done, why) {
		c.violations = append(c.violations, violation{
			rule: rule, text: fmt.Sprintf("%s has begun %s before it had handled %s", g, later, earlier),
			group: g, messages: []*message{earlier, later}, pending: at >= g.audited,
		})
	}
}
