package torture

import (
	"net/http"
	"slices"

	"github.com/metaqio/metaq/internal/base/period"
)

const purgeName = "purge"

func init() {
	register(feature{name: purgeName, rare: true, traits: Expires, manage: purgeTopic, check: checkPurge})
}

// purgeTopic tries once, so that the topic still has messages for the other rules.
func purgeTopic(a *actor) {
	t := a.topic
	if done := stateOf[bool](a); *done || t.keptForEver() || t.name == importedTopic || !period.Sleep(a.load, a.upTo(operationPause)) {
		return
	}
	*stateOf[bool](a) = true
	_ = a.record(a.operation(""), func() error { return a.administer(http.MethodPost, t.path()+"/purge", nil, nil) }) // the event has the outcome
}

// checkPurge requires that a purge deletes what was acknowledged before it, and nothing that was sent after it.
func checkPurge(c *checker, m *message) {
	i := slices.IndexFunc(c.expiries, func(e *event) bool { return e.feature == purgeName && e.outcome == succeeded })
	if i < 0 {
		return
	}
	purge := c.expiries[i]
	for _, send := range m.find(sent, nil, succeeded) {
		switch at := send.place; {
		case !at.known():
		case send.end < purge.start:
			if c.breaks("purge", slices.Contains(m.copies, at), announcedLoss.when(c.losses.on(at.shard).overlaps(purge.start, purge.end))) {
				c.violate("purge", nil, []*message{m}, "%s is still at %s", m, at)
			}
		case m.events[0].start > purge.end:
			if c.breaks("purge", c.topic.expired(at), retention.when(len(c.expiries) > 1)) {
				c.violate("purge", nil, []*message{m}, "%s was sent after the purge, and is deleted", m)
			}
		}
	}
}
