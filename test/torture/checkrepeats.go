package torture

import (
	"cmp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/storage/entry"
)

// The rules about what a group may get again. Each repeat uses up a cause of its own.

const (
	commitPause = 5 * time.Second // of push consumers
	// For guardTime after a loss, each new leader moves members back to the committed offset. Their next commit does not cover what they had fetched.
	guardTime = (entry.LossMinutes+1)*time.Minute + Patience
)

// A repeatCause explains one repeat of a message after a time.
type repeatCause struct {
	why  excuse
	from time.Duration
}

// repeatCauses are those of one message in one group.
type repeatCauses struct {
	unused []repeatCause
	known  timeline
	copies int // each event may repeat each of them
}

// add adds the events that are not known yet.
func (r *repeatCauses) add(why excuse, events timeline) {
	for _, e := range events {
		if !slices.Contains(r.known, e) {
			r.known, r.unused = append(r.known, e), append(r.unused, slices.Repeat([]repeatCause{{why, e.start}}, r.copies)...)
		}
	}
}

// use spends a cause that has begun before a time.
func (r *repeatCauses) use(before time.Duration) excuse {
	i, why := r.find(before)
	if i >= 0 {
		r.unused = slices.Delete(r.unused, i, i+1)
	}
	return why
}

// find returns the index of the cause that use would spend, or -1.
func (r *repeatCauses) find(before time.Duration) (int, excuse) {
	for i, cause := range r.unused {
		if cause.from <= before {
			return i, cause.why
		}
	}
	return -1, noExcuse
}

// covers reports whether n unused causes have begun before a time. The next n uses from then on spend no cause that is added later.
func (r *repeatCauses) covers(n int, before time.Duration) bool {
	for _, cause := range r.unused {
		if n > 0 && cause.from <= before {
			n--
		}
	}
	return n == 0
}

// commonCauses returns those that hold for each kind of group: further copies, and replays since a time.
func (c *groupChecker) commonCauses(m *message, since time.Duration) *repeatCauses {
	most, why := c.maxCopies(m)
	if len(m.copies) > 0 && !c.displaced(m) && len(c.topic.starts) == 0 && c.removedShards(m) == nil {
		most = len(m.copies) // the audit has found them all
	}
	causes := &repeatCauses{copies: max(most, 1)}
	for range most - 1 {
		causes.unused = append(causes.unused, repeatCause{why: why})
	}
	causes.add(replay, c.replaysSince(m, since))
	return causes
}

func (c *groupChecker) replaysSince(m *message, since time.Duration) timeline {
	return c.replays.where(func(e *event) bool {
		end := e.end
		if e.outcome == unknown { // the request of an operator who has given up may wait in a node
			end = c.outages.afterGap(e.end, syncTime)
		}
		return end >= since && (e.feature != resendName || c.mayBeResentCached(m, min(end, c.group.audited)))
	})
}

type resendCase struct {
	message *message
	before  time.Duration
}

// mayBeResentCached reads the events of a message once for each resend. A dead letter that is resent for half an hour has hundreds of deliveries.
func (c *groupChecker) mayBeResentCached(m *message, before time.Duration) bool {
	may, known := c.resent[resendCase{m, before}]
	if !known {
		may = c.mayBeResent(m, before)
		c.resent[resendCase{m, before}] = may
	}
	return may
}

// mayBeResent reports whether a message may have had a dead letter before a time. An acknowledged message has no further attempts.
func (c *groupChecker) mayBeResent(m *message, before time.Duration) bool {
	if acks := m.find(acked, c.group, succeeded).during(0, before); acks != nil && m.find(deadLetter, c.group) == nil {
		if last := acks[len(acks)-1].end; !m.find(delivered, c.group).overlaps(last+1, before) {
			before = min(before, last)
		}
	}
	return c.mayHaveLetter(m) && c.mayBeDead(m, before)
}

// addLosses adds the causes that may have undone a write of the group. A salvage also brings back the message and its retries.
func (c *groupChecker) addLosses(causes *repeatCauses, m *message, from, to time.Duration) {
	causes.add(announcedLoss, c.losses.on(m.shard()).during(from, to))
	for _, fork := range c.forks.on(m.shard()).during(m.events[0].start, to) {
		causes.add(salvagedCopy, timeline{fork})
		causes.add(salvagedCopy, m.find(delivered, c.group).during(fork.start-leaseTime-aftermath, fork.end))
	}
}

// addPowerCuts adds those before a write was synced. Another fault may delay the sync.
func (c *groupChecker) addPowerCuts(causes *repeatCauses, from, to time.Duration) {
	if len(c.powerCuts) > 0 {
		causes.add(powerCut, c.powerCuts.during(from, c.faults.afterGap(to, syncTime)))
	}
}

// checkAcknowledgements requires that a message does not come again after its acknowledgement.
func (c *groupChecker) checkAcknowledgements(m *message) {
	acks, deliveries := m.find(acked, c.group, succeeded), m.find(delivered, c.group)
	if acks == nil {
		return
	}
	causes := c.commonCauses(m, m.events[0].start)
	for _, ack := range acks {
		c.addUndoneAck(causes, ack)
		again, attempts := forever, 0
		for _, d := range deliveries {
			if d.end <= ack.end {
				attempts = max(attempts, d.attempt)
			}
		}
		isLater := func(d *event) bool { // a queue's consumer cannot tell when a message was leased for it, but the server counts the attempts
			return d.start > ack.end || c.group.queue && d.attempt > attempts
		}
		if i := slices.IndexFunc(deliveries, isLater); i >= 0 {
			again = deliveries[i].end
		}
		if c.breaks("acknowledged", again < forever, causes.use(again)) {
			c.violate("acknowledged", c.group, []*message{m}, "%s has got %s again after acknowledging it at %.3f", c.group, m, ack.end.Seconds())
			return
		}
	}
}

// addUndoneAck adds the causes for which an acknowledgement may have no lasting effect.
func (c *groupChecker) addUndoneAck(causes *repeatCauses, ack *event) {
	own := ack.message.find(delivered, c.group).where(func(d *event) bool { return d.actor == ack.actor && d.end <= ack.start })
	d := own[len(own)-1]
	leased := max(d.start, ack.message.events[0].start)
	c.addLosses(causes, ack.message, leased, ack.end)
	c.addPowerCuts(causes, ack.start, ack.end)
	if shifts := c.clockShifts.during(leased-clockLag, ack.end); ack.end+shifts.shift(0, forever) > leased+leaseTime {
		causes.add(shiftedClock, shifts) // the server knows a late acknowledgement from a repeated one only by its clock
	}
}

// checkLeases requires that a message does not come again while a member has it.
func (c *groupChecker) checkLeases(m *message) {
	deliveries := m.find(delivered, c.group)
	for i, first := range deliveries {
		if first.lease == 0 {
			continue
		}
		end := first.start + first.lease - timeResolution
		for _, release := range m.find(released, c.group) {
			if release.start >= first.end {
				end = min(end, release.start)
			}
		}
		early := deliveries[i+1:].where(func(d *event) bool { // otherwise d may have had the earlier lease, and its answer was slow
			return d.end < end && first.end < d.start+max(d.lease-timeResolution, 0)
		})
		again := end
		if early != nil {
			again = early[0].end
		}
		causes := c.commonCauses(m, m.events[0].start)
		for _, ack := range m.find(acked, c.group, succeeded) {
			if ack.end < first.start {
				c.addUndoneAck(causes, ack)
				causes.use(first.end)
			}
		}
		c.addLosses(causes, m, first.start, first.end)
		c.addPowerCuts(causes, first.start, first.end)
		shifted := c.clockShifts.shift(first.start-clockLag, again) > first.start+first.lease-again-2*timeResolution
		if c.breaks("lease", early != nil, cmp.Or(causes.use(again), shiftedClock.when(shifted && c.clockShifts.overlaps(first.start-clockLag, again)))) {
			c.violate("lease", c.group, []*message{m}, "%s has got %s again within its invisible time from %.3f", c.group, m, first.end.Seconds())
			return
		}
	}
}

// checkRepeats requires a cause for each time that a group which pulls handles a message again.
func (c *groupChecker) checkRepeats(m *message) {
	handlings := m.find(handled, c.group)
	if handlings == nil {
		return
	}
	causes := c.commonCauses(m, handlings[0].start)
	causes.add(announcedLoss, c.restartsOver(m, handlings[0].start))
	if c.group.broadcast && c.topic.name == importedTopic {
		causes.add(replay, c.queueChanges.during(handlings[0].start, forever).where(func(e *event) bool { return e.feature == importName && e.note == "" }))
	}
	// A poisoned message that is resent for an hour has tens of thousands of failed handlings, whose causes would not fit into memory.
	uses, covered := len(m.find(handled, c.group, succeeded)), false
	for i, h := range handlings {
		if covered = covered || causes.covers(uses, h.start); !covered {
			c.addUncommitted(causes, h)
		}
		if h.outcome != succeeded {
			if !c.group.ordered {
				causes.known = nil // the retry is a further copy, which the same events may repeat
			}
			continue
		}
		uses--
		again := forever
		if i+1 < len(handlings) {
			again = handlings[i+1].start
			if next := handlings[i+1]; !covered && next.actor != h.actor && next.commit == nil { // that member may not know yet that it has lost the queue
				c.addUncommitted(causes, next)
			}
		}
		if c.breaks("duplicate", again < forever, cmp.Or(causes.use(again), otherFilter.when(c.mayReachOtherFilter(handlings, i+1)))) {
			c.violate("duplicate", c.group, []*message{m}, "%s has handled %s again at %.3f, without a cause before the commit", c.group, m, again.Seconds())
			return
		}
	}
}

// mayReachOtherFilter reports whether a handling, which need not exist, is the first with its filter, and a new leader may not know of the earlier ones.
func (c *groupChecker) mayReachOtherFilter(handlings timeline, next int) bool {
	first, again := handlings[0], forever
	if next < len(handlings) {
		again = handlings[next].start
		if slices.ContainsFunc(handlings[:next], func(h *event) bool { return h.note == handlings[next].note && h.outcome == succeeded }) {
			return false
		}
	}
	return first.note != "" && c.outages.on(first.message.shard()).overlaps(first.start, again)
}

// addUncommitted adds the causes that may have kept the offset behind a handling from being committed.
func (c *groupChecker) addUncommitted(causes *repeatCauses, h *event) {
	m := h.message
	// A hanging handler has held the delivery up, and holds the commit up.
	fetched, done := h.start, c.hangs.afterGap(h.end, timeResolution)
	for _, hang := range slices.Backward(c.hangs) {
		if hang.overlaps(fetched-syncTime, fetched) {
			fetched = hang.start
		}
	}
	outages := c.outages.on(m.shard())
	if h.commit != nil {
		fetched = max(fetched-aftermath, m.events[0].start)
		c.addLosses(causes, m, fetched, h.commit.end)
		if slices.Concat(c.losses.on(m.shard()), c.faults.where(having(MimicsLoss))).overlaps(fetched-guardTime, h.commit.end) {
			causes.add(announcedLoss, outages.during(fetched-reactionTime, h.commit.end))
			causes.add(announcedLoss, c.removals.where(func(e *event) bool { // the last step of a removal balances the leaders of the other shards
				return e.place.shard != m.shard() && e.end >= h.start && e.end <= h.commit.end+reactionTime
			}))
		}
		return
	}
	notice, pause := reactionTime, commitPause+syncTime
	if c.group.feature.java { // its first commit and its rebalancing wait for timers
		notice, pause = routeAge, aftermath
	}
	if outages.overlaps(fetched-aftermath, fetched) { // a member may have missed the notification
		notice = max(notice, aftermath)
	}
	committed := outages.afterGap(done, pause)
	c.addLosses(causes, m, fetched, committed)
	causes.add(replay, c.replaysSince(m, fetched-notice))
	changes := c.changes.during(fetched-notice, committed)
	if c.group.broadcast { // no other member has had the queue
		changes = changes.during(h.start, committed)
	}
	causes.add(changedMembers, changes)
	causes.add(changedLeader, outages.during(fetched-notice, committed))
	if outages.overlaps(h.start, committed) { // a new leader moves the member back, and another member may then take the queue
		causes.add(announcedLoss, c.losses.on(m.shard()).during(fetched-guardTime, committed))
	}
	if !c.group.broadcast {
		causes.add(changedQueues, c.queueChanges.during(fetched-routeAge, committed))
	}
}
