package torture

import (
	"net/http"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const (
	shrinkName = "shrink topic"
	// drainTime is how long an operator waits for a drain after the groups have resumed. A hanging consumer may delay it.
	drainTime = 2 * routeAge
	// backlogTime is for how long the groups are paused before the resize, and again after the drain could have begun.
	backlogTime = 10 * time.Second
)

func init() {
	register(feature{name: shrinkName, traits: MovesKeys, setUp: setRouteAge, manage: shrinkTopic, check: checkDrained})
}

// focusOnShrink gives every 23rd seed that feature. No other seed has it, because it excludes many.
func focusOnShrink(o *Options) {
	if len(o.With) == 0 && o.Seed%23 == 11 {
		o.With = []string{shrinkName, "push", plainName}
	}
}

// needsAllQueues reports whether a feature counts on the number of queues, reads them all while the load lasts, or keeps their messages for ever.
func (f *feature) needsAllQueues() bool {
	return f.kafka || f.traits&(MovesKeys|Resizes) != 0 || slices.Contains([]string{exportName, backupName, archiveName, retainedName}, f.name)
}

// shrinkTopic leaves the topic one queue on each shard, once. It then gives the others back, so that the auditor can read them.
func shrinkTopic(a *actor) {
	t := a.topic
	if done := stateOf[bool](a); *done || !period.Sleep(a.load, a.upTo(operationPause)) {
		return
	}
	*stateOf[bool](a) = true
	resize := func(r manage.ResizeRequest) bool {
		return a.until("resize "+t.name, func() error { return a.administer(http.MethodPost, t.path()+"/resize", r, nil) })
	}
	_ = a.record(a.operation(""), func() error { // until reports a failure
		a.setBreakers("open") // otherwise the groups would have no backlog when the drain begins
		period.Sleep(a.ctx, backlogTime)
		began := a.now()
		if !resize(manage.ResizeRequest{Queues: 1, Drain: true}) {
			return errPending
		}
		drained := a.awaitDrain(routeAge + backlogTime)
		a.setBreakers("close")
		if !drained {
			a.awaitDrain(drainTime)
		}
		resize(manage.ResizeRequest{Queues: initialQueues})
		a.repeatResets(began)
		return nil
	})
}

// repeatResets resets the groups again whose reset has begun after a time. Such a reset may have missed the queues that were removed meanwhile.
func (a *actor) repeatResets(since time.Duration) {
	for _, g := range a.topic.groups {
		var wasReset bool
		a.locked(func() {
			wasReset = slices.ContainsFunc(a.disturbances, func(e *event) bool { return e.feature == resetName && e.group == g && e.start >= since })
		})
		if !wasReset {
			continue
		}
		a.until("reset "+g.name, func() error {
			e := a.operation(g.name)
			e.feature, e.group, e.traits = resetName, g, Replays
			return a.record(e, func() error { return a.resetToEarliest(g) })
		})
	}
}

// awaitDrain reports whether the further queues are removed within a time, and records when it has seen that.
func (a *actor) awaitDrain(limit time.Duration) bool {
	for start := a.now(); a.now() < start+limit && period.Sleep(a.ctx, time.Second); {
		var shown manage.Topic
		err := a.administer(http.MethodGet, a.topic.path(), nil, &shown)
		if err == nil && shown.Config.ReadQueues == 1 && shown.ShardConfigs == nil && shown.Resize == nil {
			a.locked(func() { a.topic.drained = a.now() })
			return true
		}
	}
	return false
}

// checkDrained requires that a queue is removed only after the groups have had its messages. A lease, or a broadcast member that is away, may end without a delivery.
func checkDrained(c *checker, m *message) {
	for _, send := range m.find(sent, nil, succeeded) {
		if at := send.place; send.end >= c.topic.drained || at.queue < 1 || !slices.Contains(m.copies, at) {
			continue
		}
		for _, g := range c.topic.groups {
			if g.leased || g.broadcast || !g.subscribes(m) {
				continue
			}
			deliveries := m.find(delivered, g)
			if c.breaks("shrink", deliveries == nil || deliveries[0].start > c.topic.drained, announcedLoss.when(c.displaced(m))) {
				c.violate("shrink", g, []*message{m}, "the queue of %s was removed before %s had got it", m, g)
			}
		}
	}
}
