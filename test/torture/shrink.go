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
	// drainTime is how long an operator waits for a drain, which a hanging consumer may hold up.
	drainTime = 3 * routeAge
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
		if !resize(manage.ResizeRequest{Queues: 1, Drain: true}) {
			return errPending
		}
		for start := a.now(); a.now() < start+drainTime && period.Sleep(a.ctx, time.Second); {
			var shown manage.Topic
			if a.administer(http.MethodGet, t.path(), nil, &shown) == nil && shown.Config.ReadQueues == 1 && shown.ShardConfigs == nil && shown.Resize == nil {
				a.locked(func() { t.drained = a.now() })
				break
			}
		}
		resize(manage.ResizeRequest{Queues: initialQueues})
		return nil
	})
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
			if c.breaks("shrink", deliveries == nil || deliveries[0].start > c.topic.drained, announcedLoss.when(c.losses.overlaps(0, c.topic.drained))) {
				c.violate("shrink", g, []*message{m}, "the queue of %s was removed before %s had got it", m, g)
			}
		}
	}
}
