package torture

import (
	"fmt"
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
}

// check returns the violations in the history of a topic. The caller holds the history's lock.
func check(h *history, t *topic) []violation {
	c := &checker{history: h, topic: t}
	c.checkOffsets()
	for _, m := range t.messages {
		c.checkCopies(m)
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
