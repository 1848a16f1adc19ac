package torture

import (
	"context"
	"slices"
)

// Acknowledge-and-send, or an XA branch with a receipt, turns each message with the tag a into one with the tag output, in the same topic.

const transformName = "transform"

func init() {
	register(feature{
		name: transformName, protocols: []protocol{overClassic, overHTTP}, check: checkOutputs,
		group:   groupKind{leased: true, retries: true, wants: func(m *message) bool { return m.tag == "a" }},
		consume: func(ctx context.Context, a *actor) error { return a.pop(ctx, "a", transform) },
	})
}

func transform(a *actor, input *message, l leased) {
	output := a.newMessage(func(m *message) { m.tag, m.synced = "output", true })
	a.locked(func() { input.outputs = append(input.outputs, output) })
	a.attempt([]*message{output}, "with the acknowledgement of "+input.String(), func(ctx context.Context) []result { return []result{l.ackAndSend(ctx, output)} })
}

// checkOutputs requires one output for each stored copy of an input.
func checkOutputs(c *checker, input *message) {
	g := c.topic.groups[slices.IndexFunc(c.topic.groups, func(g *group) bool { return g.feature.name == transformName })]
	if !g.subscribes(input) {
		return
	}
	stored := slices.DeleteFunc(slices.Clone(input.outputs), func(m *message) bool { return len(m.places()) == 0 })
	most, _ := c.maxCopies(input)
	salvaged := len(slices.DeleteFunc(slices.Clone(input.outputs), func(output *message) bool { return !c.salvaged(input, output) }))
	if len(stored) > 0 && c.breaks("all or nothing", len(stored) > most, salvagedCopy.when(salvaged >= max(len(stored)-most, 1))) {
		c.violate("all or nothing", g, append(stored, input), "%s has %d outputs", input, len(stored))
	}
	missing := len(stored) < len(input.copies) && !g.dead[input.number]
	confirmed := len(slices.DeleteFunc(slices.Clone(input.outputs), func(m *message) bool { return m.find(sent, nil, succeeded) == nil }))
	why := c.groups[g].expiredLetter(input).when(confirmed < len(input.copies)) // an input that is acknowledged becomes no dead letter
	if len(input.copies) > 0 && c.breaks("all or nothing", missing, why) {
		c.await("all or nothing", g, input, "%s has %d copies and %d outputs", input, len(input.copies), len(stored))
	}
}

// salvaged reports whether a fork lies between an input and an output. A salvage brings back outputs and retries, but no acknowledgements.
func (c *checker) salvaged(input, output *message) bool {
	return len(output.events) > 0 && c.forks.on(input.shard()).overlaps(input.events[0].start, output.events[0].end)
}
