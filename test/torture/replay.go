package torture

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const resetName, resendName = "reset offsets", "resend dead letters"

func init() {
	register(feature{name: resetName, traits: Replays, manage: resetOffsets, check: checkReplay})
	register(feature{name: resendName, traits: Replays, manage: resendDeadLetters})
}

// operateOnGroup makes one request about a random group that matches.
func (a *actor) operateOnGroup(matches func(*group) bool, request func(*group) error) {
	groups := slices.DeleteFunc(slices.Clone(a.topic.groups), func(g *group) bool { return !matches(g) })
	if len(groups) == 0 {
		return
	}
	g := pick(a.random, groups...)
	e := a.operation(g.name)
	e.group = g
	_ = a.record(e, func() error { return request(g) }) // a fault may prevent it
}

// maxReplay is the most messages that a reset replays, so that the groups of a long run can catch up.
const maxReplay = 2000

func resetOffsets(a *actor) {
	if len(a.snapshot()) > maxReplay {
		return
	}
	a.operateOnGroup(func(g *group) bool { return g.resets }, a.resetToEarliest)
}

func (a *actor) resetToEarliest(g *group) error {
	return a.administer(http.MethodPost, g.path()+"/reset", manage.Reset{Topic: a.topic.name, To: "earliest"}, nil)
}

// setFirstOffsets follows the manual's advice for a new group. Retention waits for the group from then on. A broadcast group has no members
// to reset yet, and a lite topic no queue.
func (a *actor) setFirstOffsets(g *group) bool {
	expires := slices.ContainsFunc(a.enabled, func(f *feature) bool { return f.traits&Expires != 0 })
	imported := g.topic.name == importedTopic && g.topic.server == "" // its groups have the offsets of the source
	if !expires || imported || g.broadcast || g.feature.name == liteName {
		return true
	}
	return a.until("set the offsets of "+g.name, func() error {
		e := a.event(operation, nil, "sets the offsets of "+g.name)
		e.feature, e.group, e.traits = firstOffsetsName, g, Replays
		return a.record(e, func() error { return a.resetToEarliest(g) })
	})
}

// checkReplay requires that a group gets a message again after the last successful reset, or makes it a dead letter.
func checkReplay(c *checker, m *message) {
	for _, g := range c.topic.groups {
		deliveries := m.find(delivered, g)
		resets := c.groups[g].replays.where(func(e *event) bool {
			return e.feature == resetName && e.outcome == succeeded && e.group.topic == c.topic && deliveries != nil && e.start > deliveries[0].end
		})
		if resets == nil {
			continue
		}
		kept := resets.where(func(e *event) bool { return !c.losses.on(m.shard()).overlaps(e.start, e.end) })
		why := cmp.Or(announcedLoss.when(kept == nil), cmp.Or(c.absences[m.number], announcedLoss).when(len(m.copies) == 0))
		if kept != nil {
			resets = kept
		}
		reset := resets[len(resets)-1]
		missing := deliveries[len(deliveries)-1].end < reset.start && !g.dead[m.number]
		if c.breaks("reset", missing, why) {
			c.await("reset", g, m, "%s has not got %s again after the reset at %.3f", g, m, reset.start.Seconds())
		}
	}
}

// resendDeadLetters needs no rule of its own: a letter that was resent no longer excuses its group.
func resendDeadLetters(a *actor) {
	a.operateOnGroup(func(g *group) bool { return g.retries }, func(g *group) error { return a.resendAll(g.name) })
}

func (a *actor) resendAll(group string) error {
	var all deadletters.ResendRequest
	all.From = "earliest"
	return a.administer(http.MethodPost, "/dead-letters/"+group+"/resend", all, nil)
}
