package torture

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// The rules about what a group gets.

func (c *checker) checkDelivery(g *group, m *message) {
	deliveries := m.find(delivered, g)
	for _, d := range deliveries {
		if d.end+timeResolution < m.due && !c.disturbed(m.events[0].start-Patience, d.end, having(ShiftsClock)) {
			c.violate("not early", g, []*message{m}, "%s has got %s before %.3f", g, m, m.due.Seconds())
		}
	}
	least, most := c.bounds(m)
	// The removal of a shard waits for groups, but not for broadcast members that are away. Retention waits for nobody.
	owed := len(m.copies) > 0 || least > 0 && !g.broadcast && !c.disturbed(0, forever, having(Expires))
	if owed && g.subscribes(m) && !g.dead[m.number] && m.find(handled, g, succeeded) == nil && !c.lostRetry(g, m) && !c.lostCopy(g, m, 1) && !c.passed(g, m) {
		c.await("delivered", g, m, "%s has not handled %s, and has no dead letter of it", g, m)
	}
	switch {
	case most != 1:
	case g.leased:
		c.checkLeases(g, m, deliveries)
	default:
		c.checkRepeats(g, m)
	}
}

// lostRetry reports whether a loss may have taken the copy that a member has sent back.
func (c *checker) lostRetry(g *group, m *message) bool {
	return !g.leased && slices.ContainsFunc(m.find(handled, g, refused), func(e *event) bool { return c.undone(e.end, e.end+aftermath, place{}) })
}

// lostCopy reports whether retention may have deleted the retry, the dead letter or the lite topic's entry of a message that the archive keeps.
// Unless the group reads lite topics, it has got the message so often before. The answer that began a lease may have been lost.
func (c *checker) lostCopy(g *group, m *message, deliveries int) bool {
	got := len(m.find(delivered, g))
	if g.leased {
		got++
	}
	return c.topic.archived() && (g.feature.name == "lite" || got >= deliveries) && c.disturbed(0, forever, having(Expires))
}

// replayed reports whether an operator has had the group consume again before a time.
func (c *checker) replayed(g *group, m *message, before time.Duration) bool {
	replays := func(e *event) bool { return e.traits&Replays != 0 && e.group.name == g.name }
	return c.disturbed(m.events[0].start, before, replays) || c.disturbed(m.events[0].start-callTime, before, func(freeze *event) bool {
		// The request of an operator who has given up waits in the node's socket.
		return freeze.feature == "frozen node" && c.disturbed(freeze.start, freeze.end, func(e *event) bool { return replays(e) && e.outcome == unknown })
	})
}

// checkLeases requires that a message does not come again after its acknowledgement, or while a member has it.
func (c *checker) checkLeases(g *group, m *message, deliveries []*event) {
	for _, d := range deliveries {
		if c.replayed(g, m, d.end) || c.disturbed(m.events[0].start, d.end, having(CutsPower|LosesData)) {
			return
		}
		for _, ack := range m.find(acked, g, succeeded) {
			// The server knows a late acknowledgement from a repeated one only by its clock.
			late := ack.end > deliveries[0].start+deliveries[0].lease && c.disturbed(deliveries[0].start-Patience, ack.end, having(ShiftsClock))
			if ack.end < d.start && !late {
				c.violate("acknowledged", g, []*message{m}, "%s has got %s again after acknowledging it", g, m)
			}
		}
		for _, earlier := range deliveries {
			early := earlier.end < d.start && d.end+timeResolution < earlier.start+earlier.lease
			released := slices.ContainsFunc(m.find(released, g), func(e *event) bool { return e.start <= d.end })
			if early && !released && !c.disturbed(earlier.start-Patience, d.end, having(ShiftsClock)) {
				c.violate("lease", g, []*message{m}, "%s has got %s again within its invisible time", g, m)
			}
		}
	}
}

// checkRepeats requires a cause for each message that a group which pulls handles again.
func (c *checker) checkRepeats(g *group, m *message) {
	handlings := m.find(handled, g, succeeded)
	if len(handlings) < 2 {
		return
	}
	last := handlings[len(handlings)-1].start
	cause := func(e *event) bool {
		return affectsNodes(e) || e.traits&(MovesKeys|Resizes) != 0 || e.kind == membership && e.group.name == g.name
	}
	if !c.disturbed(m.find(delivered, g)[0].start-routeAge, last, cause) && !c.replayed(g, m, last) {
		c.violate("duplicate", g, []*message{m}, "%s has handled %s again, without a fault or a change of members", g, m)
	}
}

// checkHandlingOrder requires that an ordered group begins a message only after it has handled the earlier ones with that key in the queue.
func (c *checker) checkHandlingOrder(g *group) {
	if !g.ordered {
		return
	}
	type located struct {
		*message
		place
	}
	var list []located
	for _, m := range c.topic.messages {
		if at := c.firstPlace(m); m.sequence() != "" && at.known() && g.subscribes(m) && m.find(deadLetter, g) == nil && slices.Contains(m.copies, at) {
			list = append(list, located{m, at})
		}
	}
	slices.SortStableFunc(list, func(a, b located) int {
		return cmp.Or(cmp.Compare(a.sequence(), b.sequence()), cmp.Compare(a.shard, b.shard), cmp.Compare(a.queue, b.queue), cmp.Compare(a.offset, b.offset))
	})
	for i := 1; i < len(list); i++ {
		before, after := list[i-1], list[i]
		begun := after.find(handled, g)
		if before.sequence() != after.sequence() || !before.sameQueue(after.place) || begun == nil {
			continue
		}
		if !slices.ContainsFunc(before.find(handled, g, succeeded), func(e *event) bool { return e.end <= begun[0].start }) &&
			!c.passed(g, before.message) && !c.lostCopy(g, before.message, 2) {
			c.violateOrder(g, before.message, begun[0])
		}
	}
}

// violateOrder notes a handling that has begun before an earlier message was handled. If the handling is newer than the audit, the next audit decides:
// the earlier message may have become a dead letter.
func (c *checker) violateOrder(g *group, earlier *message, handling *event) {
	c.violations = append(c.violations, violation{
		rule: "handled in order", text: fmt.Sprintf("%s has begun %s before it had handled %s", g, handling.message, earlier),
		group: g, messages: []*message{earlier, handling.message}, pending: handling.start >= g.audited,
	})
}
