package torture

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/metaqio/metaq/internal/base/period"
)

const purgeName = "purge"

func init() {
	register(feature{name: purgeName, rare: true, traits: Expires, manage: purgeTopic, check: checkPurge})
}

// purgeTopic tries once, so that the topic still has messages for the other rules. A seed that demands purges repeats them, so that they meet its faults.
func purgeTopic(a *actor) {
	t := a.topic
	if done := stateOf[bool](a); *done || t.keptForEver() || t.name == importedTopic || !period.Sleep(a.load, a.upTo(operationPause)) {
		return
	}
	*stateOf[bool](a) = !a.demands(a.feature)
	_ = a.record(a.operation(""), func() error { return a.administer(http.MethodPost, t.path()+"/purge", nil, nil) }) // the event has the outcome
}

// checkPurge requires that a purge deletes what was acknowledged before it, and nothing that was sent after it.
func checkPurge(c *checker, m *message) {
	purges := c.expiries.where(func(e *event) bool { return e.feature == purgeName && e.outcome == succeeded })
	if len(purges) == 0 {
		return
	}
	last := purges[len(purges)-1]
	for _, send := range m.find(sent, nil, succeeded) {
		switch at := send.place; {
		case !at.known():
		case send.end < last.start:
			why := cmp.Or(announcedLoss.when(c.losses.on(at.shard).overlaps(last.start, last.end)), salvagedCopy.when(c.salvagedAfter(send, last)))
			if c.breaks("purge", slices.Contains(m.copies, at), why) {
				c.violate("purge", nil, []*message{m}, "%s is still at %s", m, at)
			}
		case m.events[0].start > last.end:
			if c.breaks("purge", c.topic.expired(at), retention.when(len(c.expiries) > len(purges))) {
				c.violate("purge", nil, []*message{m}, "%s was sent after the last purge, and is deleted", m)
			}
		}
	}
}

// salvagedAfter reports whether a takeover has lost a send, and had not finished its salvage when a purge began. The salvage then stores a new
// message, which may get the offset of the lost one.
func (c *checker) salvagedAfter(send, purge *event) bool {
	return c.forks.on(send.place.shard).overlaps(send.start, send.end) && slices.ContainsFunc(c.disturbances, func(e *event) bool {
		return e.kind == operation && e.traits&Forks != 0 && e.start < send.end && e.end > purge.start
	})
}
