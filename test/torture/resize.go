package torture

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/lifecycle/resizing"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

const widenName = "widen topic"

// focusOnResize gives every 23rd seed the features of the rule "order across queues", which rarely meet by chance.
func focusOnResize(o *Options) {
	if len(o.With) == 0 && o.Seed%23 == 22 {
		o.With = []string{widenName, "keyed send", "ordered pop", "orderly", "FIFO"}
	}
}

func init() {
	register(feature{name: widenName, rare: true, traits: Resizes, setUp: setRouteAge, manage: resizeTopic, check: checkOrderAcrossQueues})
}

// setRouteAge has each step of a resize outlast the routes of the classic clients.
func setRouteAge(a *actor) bool {
	return a.set(map[string]string{"shard-drain-time": routeAge.String()})
}

// resizeSteps is what the operator has seen of a resize.
type resizeSteps struct {
	routes []map[string]int32
	seen   []time.Duration // by route: until when no later one was in force
}

// resizeTopic gives the topic one more queue on each shard, once. That moves keys also between the old queues.
func resizeTopic(a *actor) {
	t := a.topic
	if done := stateOf[bool](a); *done || t.server != "" || !period.Sleep(a.load, a.upTo(operationPause)) {
		return
	}
	*stateOf[bool](a) = true
	if a.options.Only || a.demands(a.feature) { // faults alone rarely hold consumers up for long enough
		a.setBreakers("open")
		defer a.setBreakers("close")
		defer a.sendKeys()()
	}
	_ = a.record(a.operation(""), func() error { // until reports a failure
		var begun manage.Resize
		start := a.now()
		a.until("begin a resize", func() error {
			request := manage.ResizeRequest{Queues: initialQueues + 1, KeepOrder: true}
			return ignoreStatus(a.administer(http.MethodPost, t.path()+"/resize", request, &begun), http.StatusConflict)
		})
		steps := &resizeSteps{begun.Routes, slices.Repeat([]time.Duration{start}, len(begun.Routes))}
		a.until("end the resize", func() error {
			return a.awaitResize(start, func() error { return a.followResize(steps, begun.Begun) })
		})
		a.mu.Lock()
		defer a.mu.Unlock()
		t.resized = steps
		return nil
	})
}

// awaitResize repeats a request that needs the end of a resize. Each new leader begins the wait of the resize's step again, so the time counts
// from the last fault.
func (a *actor) awaitResize(start time.Duration, request func() error) error {
	for {
		if err := request(); err == nil || a.overdue(start) || !period.Sleep(a.ctx, time.Second) {
			return err
		}
	}
}

// setBreakers holds or resumes the topic's groups. With a backlog in the old queues, they would begin the new ones too early unless the server prevents that.
func (a *actor) setBreakers(order string) {
	for _, g := range a.topic.groups {
		a.until(order+" a breaker", func() error { return a.administer(http.MethodPost, g.path()+"/breaker/"+order, nil, nil) })
	}
}

// sendKeys sends messages with further keys until stop is called, also after the faults are over.
func (a *actor) sendKeys() (stop func()) {
	load, end := context.WithCancel(a.ctx)
	var senders sync.WaitGroup
	for _, name := range []string{"u", "v", "w", "x"} { // an actor's keys begin with its initial
		senders.Go(func() {
			sender := a.newActor(name+" keys in "+a.topic.name, featureNamed("keyed send"), a.topic)
			defer sender.close()
			sender.repeat(load, sendPause, sender.feature.produce)
		})
	}
	return func() { end(); senders.Wait() }
}

// followResize notes the step of a resize, and returns nil when that is over.
func (a *actor) followResize(steps *resizeSteps, begun time.Time) error {
	var shown manage.Topic
	asked := a.now()
	if err := a.administer(http.MethodGet, a.topic.path(), nil, &shown); err != nil || shown.Resize == nil {
		return err
	}
	if shown.Resize.Begun.Equal(begun) {
		for i := shown.Resize.Step; i < len(steps.seen); i++ {
			steps.seen[i] = asked - resizeSlack
		}
	}
	return errPending
}

// resizeSlack is how long after its end a step may still be shown, while the next one is prepared.
const resizeSlack = 10 * time.Second

// chooses reports whether a route takes a key to a queue.
func chooses(route resizing.Route, key string, at place) bool {
	i := int32(orderkey.Queue([]byte(key), int(route.Len())))
	for _, shard := range route.Shards() {
		if i < route[shard] {
			return at.shard == shard && int32(at.queue) == i
		}
		i -= route[shard]
	}
	return false
}

// keepsOrder reports whether the second message was sent by a later route than the first, and the first before the step after its route was over.
func (r *resizeSteps) keepsOrder(key string, first, second *event, before, after place) bool {
	for i := range len(r.routes) - 1 {
		for j := i + 1; j < len(r.routes); j++ {
			if chooses(r.routes[i], key, before) && chooses(r.routes[j], key, after) && first.end < r.seen[i+1] && second.end > r.seen[j-1]+resizeSlack {
				return true
			}
		}
	}
	return false
}

// keptAcrossQueues reports whether two messages with one key are in different queues, and the topic's resize promises their order.
func (c *checker) keptAcrossQueues(earlier, later *message, before, after place) bool {
	first, second := earlier.find(sent, nil), later.find(sent, nil)
	return len(first) == 1 && len(second) == 1 && first[0].outcome == succeeded && first[0].note == second[0].note && before.known() && after.known() &&
		!before.sameQueue(after) && c.topic.resized.keepsOrder(later.key, first[0], second[0], before, after)
}

// checkOrderAcrossQueues requires that an ordered group begins a message only after it has handled the one before it, which a resize has left in another queue.
func checkOrderAcrossQueues(c *checker, m *message) {
	if c.topic.resized == nil || m.follows == nil {
		return
	}
	before, whyBefore := c.firstPlace(m.follows)
	after, whyAfter := c.firstPlace(m)
	if !c.keptAcrossQueues(m.follows, m, before, after) {
		return
	}
	resize := c.queueChanges.where(having(Resizes))[0]
	for _, g := range c.topic.groups {
		if begun := m.find(handled, g); g.ordered && !g.unlocked && begun != nil && g.subscribes(m.follows) {
			c.groups[g].checkHandledBefore("order across queues", m.follows, m, cmp.Or(
				whyBefore, whyAfter, announcedLoss.when(c.losses.overlaps(resize.start, begun[0].start)),
				changedQueues.when(c.queueChanges.where(having(MovesKeys)).overlaps(min(resize.start, m.follows.find(sent, nil)[0].start)-routeAge, begun[0].start)),
			))
		}
	}
}
