package torture

import (
	"fmt"
	"slices"
	"time"
)

// Margins of the checker.
const (
	timeResolution = 5 * time.Millisecond // servers and clients round to milliseconds
	routeAge       = 40 * time.Second     // for which a client may follow an old route
	aftermath      = 20 * time.Second     // for which a fault or a change of members may still have effects
)

// checker compares the history of a topic with the promises.
type checker struct {
	*history
	topic      *topic
	violations []violation
	losses     []*event
	unclaimed  int // offsets that retention has deleted, and whose messages nobody knows
}

// newChecker needs the history's lock for as long as the checker is used.
func newChecker(h *history, t *topic) *checker {
	return &checker{history: h, topic: t, losses: slices.DeleteFunc(slices.Clone(h.disturbances), func(e *event) bool { return e.kind != loss })}
}

// check returns the violations in the history of a topic. The caller holds the history's lock.
func check(h *history, t *topic) []violation {
	c := newChecker(h, t)
	c.checkOffsets()
	c.checkAllCopies()
	for _, m := range t.messages {
		c.checkBatch(m)
		c.checkKeyOrder(m)
		for _, g := range t.groups {
			c.checkDelivery(g, m)
		}
		for _, f := range t.features {
			if f.check != nil {
				f.check(c, m)
			}
		}
	}
	for _, g := range t.groups {
		c.checkHandlingOrder(g)
	}
	return c.violations
}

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
	})
	if c.violations != nil {
		a.abort(c.violations...)
	}
}
