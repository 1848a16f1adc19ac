package torture

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

const temporaryName = "AMQP temporary queues"

// The beginnings of the names of temporary queues. The server names the exclusive ones.
const exclusivePrefix, autoDeletePrefix, expiringPrefix = "amq.gen-", "auto-delete-", "expiring-"

func init() {
	register(feature{name: temporaryName, queues: true, manage: useTemporaryQueue, conclude: awaitNoTemporaryQueues})
}

// isTemporaryQueue takes the name of a topic, which has | for a queue's dot.
func isTemporaryQueue(topic string) bool {
	name := strings.ReplaceAll(topic, "|", ".")
	return strings.HasPrefix(name, exclusivePrefix) || strings.HasPrefix(name, autoDeletePrefix) || strings.HasPrefix(name, expiringPrefix)
}

func expiresAfter(d time.Duration) wire.Table {
	return must(wire.NewTable(wire.Field{Name: "x-expires", Value: wire.Int64Value(d.Milliseconds())}))
}

// useTemporaryQueue consumes from a new queue for a while, in a fan-out as a further destination. It then leaves in order, or hangs up.
// Its operation has succeeded if the consumer has begun.
func useTemporaryQueue(a *actor) {
	a.user = administrator
	suffix := fmt.Sprint(a.topic.name, "-", a.now().Milliseconds())
	declaration := pick(a.random,
		&wire.QueueDeclare{Exclusive: true},
		&wire.QueueDeclare{Queue: autoDeletePrefix + suffix, AutoDelete: true, Arguments: expiresAfter(3 * Patience)}, // in case it gets no consumer
		&wire.QueueDeclare{Queue: expiringPrefix + suffix, Arguments: expiresAfter(callTime)},
	)
	e := a.begin(a.operation(declaration.Queue))
	c, err := a.consumeNewQueue(declaration, e)
	if err != nil {
		a.log("%s cannot use its queue: %v", a.name, err)
		a.finish(e, result{outcome: unknown})
		return
	}
	defer a.finish(e, result{outcome: succeeded})
	defer c.Close()
	if f := a.topic.fanOut; f != nil {
		err = a.callAMQP(c, &wire.QueueBind{Exchange: f.name})
	}
	if err == nil && period.Sleep(a.ctx, a.upTo(2*callTime)) {
		err = a.callAMQP(c, &wire.QueueDeclare{Queue: e.note, Passive: true})
	}
	refusal, refused := errors.AsType[*wire.Error](err)
	a.inspect(func(c *checker) { c.checkKept(e, a.now(), refused && refusal.Code == wire.NotFound) })
	for _, got := range c.Skipped() {
		if got.Method.ID() == wire.IDBasicDeliver {
			a.identifyAMQP(got)
		}
	}
	if err == nil && a.oneIn(2) {
		ctx, cancel := a.call()
		defer cancel()
		_ = orClose(ctx, c, c.sayGoodbye) // the queue has to go either way
	}
}

// consumeNewQueue also makes the name of the queue the note of an event. To consume or bind, an empty name stands for that queue.
func (a *actor) consumeNewQueue(declaration *wire.QueueDeclare, e *event) (amqpConn, error) {
	c, err := a.connectAMQP()
	if err != nil {
		return c, err
	}
	ctx, cancel := a.call()
	defer cancel()
	return c, orClose(ctx, c, func() error {
		declared, err := amqptest.Call[*wire.QueueDeclareOK](c.Conn, amqpChannel, declaration)
		if err != nil {
			return err
		}
		a.locked(func() { e.note = declared.Queue })
		return c.call(&wire.BasicConsume{NoAck: true})
	})
}

// checkKept requires that a temporary queue stays while it is used. That is not promised if the owner's node may have been out of reach.
func (c *checker) checkKept(use *event, until time.Duration, deleted bool) {
	if !c.outages.overlaps(use.start-aftermath, until) && c.breaks("temporary", deleted, noExcuse) {
		c.violate("temporary", nil, nil, "the queue that %s has declared at %.3f is gone while it has its consumer", use.actor, use.start.Seconds())
	}
}

// awaitNoTemporaryQueues requires that the topics, retry topics and groups of all temporary queues go.
func awaitNoTemporaryQueues(a *actor) {
	open := []violation{{rule: "liveness", text: "cannot list the topics and groups"}}
	for began := a.now(); !a.overdue(began); {
		topics, noTopics := a.listNames("/topics?system=true")
		groups, noGroups := a.listNames("/groups")
		if noTopics == nil && noGroups == nil {
			var c *checker
			a.locked(func() {
				c = newChecker(a.history, nil)
				c.checkLeftOver(topics, groups)
				if c.violations == nil {
					a.coverage.add(c.Coverage)
				}
			})
			open = c.violations
		}
		if open == nil {
			return
		}
		if !period.Sleep(a.ctx, auditPause) {
			break
		}
	}
	a.abort(open...)
}

func (a *actor) listNames(collection string) (names []string, _ error) {
	ctx, cancel := a.call()
	defer cancel()
	items, err := apiclient.All[struct{ Name string }](ctx, a.administratorAPI(), collection, 0)
	for _, item := range items {
		names = append(names, strings.ReplaceAll(item.Name, "|", "."))
	}
	return names, err
}

// checkLeftOver judges the names of the topics and groups after all owners have gone. A queue with auto-delete stays until it has had a
// consumer. A salvage brings back no queue, but makes a topic for its messages.
func (c *checker) checkLeftOver(topics, groups []string) {
	uses := c.disturbances.where(func(e *event) bool { return e.kind == operation && e.feature == temporaryName })
	names := slices.Concat(topics, groups)
	for i, name := range names { // a retry or dead-letter topic stands for its queue
		names[i] = strings.TrimPrefix(strings.TrimPrefix(name, "%RETRY%"), "%DLQ%")
	}
	for _, use := range uses {
		waits := strings.HasPrefix(use.note, autoDeletePrefix)
		if use.note == "" || waits && use.outcome != succeeded {
			continue
		}
		why := cmp.Or(
			announcedLoss.when(waits && c.losses.overlaps(use.start, use.end)),
			salvagedCopy.when(use.topic.fanOut != nil && c.forks.overlaps(use.start, use.end) && !slices.Contains(groups, use.note)),
		)
		if c.breaks("temporary", slices.Contains(names, use.note), why) {
			c.violate("temporary", nil, nil, "%s outlives its owner, who has left at %.3f", use.note, use.end.Seconds())
		}
	}
	for _, name := range names {
		if strings.HasPrefix(name, exclusivePrefix) && !slices.ContainsFunc(uses, func(e *event) bool { return e.note == name }) {
			c.violate("temporary", nil, nil, "%s outlives an owner who has not learnt its name", name)
		}
	}
}
