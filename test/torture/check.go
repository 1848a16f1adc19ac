package torture

import (
	"fmt"
	"time"
)

// checker compares the history of a topic with the promises.
type checker struct {
	*history
	Coverage
	topic      *topic
	violations []violation

	faults, losses, forks, powerCuts, lostDisks, clockShifts, removals, expiries timeline
	outages                                                                      timeline // in which a shard may lack its leader, or clients their connections
	downtimes                                                                    timeline // in which no name server may answer
	queueChanges                                                                 timeline // of the topic

	unclaimed int            // offsets that retention has deleted, and whose messages nobody knows
	absences  map[int]excuse // by number, why a message that was stored is no longer there
	groups    map[*group]*groupChecker
	audited   map[place]bool // the copies of all messages; made on first use
}

// newChecker needs the history's lock for as long as the checker is used.
func newChecker(h *history, t *topic) *checker {
	all := h.disturbances
	ofTopic := all.where(func(e *event) bool { return e.topic == nil || e.topic == t })
	c := &checker{
		history: h, Coverage: Coverage{}, topic: t, absences: map[int]excuse{}, groups: map[*group]*groupChecker{},
		faults: all.where(ofKind(fault)), losses: all.where(ofKind(loss)), removals: all.where(removesShard), outages: all.where(isOutage),
		powerCuts: all.where(having(CutsPower)), lostDisks: all.where(having(LosesDisk)), clockShifts: all.where(having(ShiftsClock)),
		expiries: ofTopic.where(having(Expires)), queueChanges: ofTopic.where(having(MovesKeys | Resizes)),
	}
	c.downtimes = c.outages.where(func(e *event) bool { return mayDeposeLeader(e) || e.traits&Forks != 0 || e.feature == restartName })
	c.forks = c.losses.where(having(Forks))
	return c
}

// check applies all rules to the history of a topic. The caller holds the history's lock.
func check(h *history, t *topic) *checker {
	c := newChecker(h, t)
	c.checkOffsets()
	c.checkAllCopies()
	for _, g := range t.groups {
		c.groups[g] = newGroupChecker(c, g)
	}
	for _, m := range t.messages {
		c.checkBatch(m)
		c.checkKeyOrder(m)
		for _, g := range t.groups {
			c.groups[g].checkMessage(m)
		}
		for _, f := range t.features {
			if f.check != nil {
				f.check(c, m)
			}
		}
	}
	for _, g := range t.groups {
		c.groups[g].checkHandlingOrder()
	}
	for _, d := range t.destinations {
		c.checkDestination(d)
	}
	return c
}

// expiresBy reports whether retention was switched on before a time.
func (c *checker) expiresBy(t time.Duration) bool { return c.expiries.overlaps(0, t) }

// violate notes a violation that nothing can repair.
func (c *checker) violate(rule string, g *group, messages []*message, format string, args ...any) {
	c.violations = append(c.violations, violation{rule: rule, text: fmt.Sprintf(format, args...), group: g, messages: messages})
}

// await notes something that has to happen before the end of the run.
func (c *checker) await(rule string, g *group, m *message, format string, args ...any) {
	c.violations = append(c.violations, violation{rule: rule, text: fmt.Sprintf(format, args...), group: g, messages: []*message{m}, pending: true})
}

// inspect ends the run if a rule that an actor checks by itself is broken.
func (a *actor) inspect(rule func(*checker)) {
	var c *checker
	a.locked(func() {
		c = newChecker(a.history, a.topic)
		rule(c)
		a.coverage.add(c.Coverage)
	})
	if c.violations != nil {
		a.abort(c.violations...)
	}
}

// breaks is [Coverage.breaks] for a case that an actor judges by itself.
func (r *run) breaks(rule string, anomalous bool, why excuse) (broken bool) {
	r.locked(func() { broken = r.coverage.breaks(rule, anomalous, why) })
	return broken
}
