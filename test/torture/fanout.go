package torture

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

func init() {
	register(feature{name: "AMQP fan-out", operate: playFanOut})
}

// fanOut is an exchange with two queues that a client has declared, and a third queue for their dead letters. Each of the two is a topic to the
// checker, and a message for the exchange has a twin in the second one. So the common rules apply to each copy.
type fanOut struct {
	name   string
	queues [2]*topic
}

// deadLetters names an exchange and its queue.
func (f *fanOut) deadLetters() string { return f.name + "-dead" }

// delayed names the exchange that passes messages on to the other one when they are due.
func (f *fanOut) delayed() string { return f.name + "-delayed" }

func (f *fanOut) binding(t *topic) wire.Method {
	return &wire.QueueBind{Queue: t.name, Exchange: f.name}
}

// declarations begin with the way of the dead letters, so a node that knows a queue knows that too.
func (f *fanOut) declarations() []wire.Method {
	dead, delayed := f.deadLetters(), must(wire.NewTable(wire.Field{Name: "x-delayed-type", Value: wire.StringValue("fanout")}))
	return []wire.Method{
		&wire.ExchangeDeclare{Exchange: dead, Type: "fanout", Durable: true}, &wire.QueueDeclare{Queue: dead, Durable: true}, &wire.QueueBind{Queue: dead, Exchange: dead},
		&wire.ExchangeDeclare{Exchange: f.name, Type: "fanout", Durable: true},
		&wire.ExchangeDeclare{Exchange: f.delayed(), Type: "x-delayed-message", Durable: true, Arguments: delayed}, &wire.ExchangeBind{Source: f.delayed(), Destination: f.name},
		f.queues[0].declaration(), f.binding(f.queues[0]), f.queues[1].declaration(), f.binding(f.queues[1]),
	}
}

// newFanOut gives the first queue all publishers and a producer of another protocol, and the second one a group of another protocol.
func (r *run) newFanOut(name string) *fanOut {
	f := &fanOut{name: name}
	own := slices.DeleteFunc(slices.Clone(features), func(f *feature) bool { return !f.queues })
	consumers := slices.DeleteFunc(slices.Clone(own), func(f *feature) bool { return f.consume == nil })
	further := [2][]*feature{
		slices.Concat(
			slices.DeleteFunc(own, func(f *feature) bool { return f.consume != nil }),
			sample(r.random, r.usable(func(f *feature) bool { return f.produce != nil && !f.queues }), 1),
		),
		sample(r.random, r.usable(func(f *feature) bool { return f.consume != nil && !f.queues }), 1),
	}
	for i := range f.queues {
		t := &topic{run: r, name: fmt.Sprint(name, "-", i+1), fanOut: f, features: append([]*feature{pick(r.random, consumers...)}, further[i]...)}
		t.addGroups()
		f.queues[i] = t
	}
	return f
}

// playFanOut declares a fan-out, loads and drains it, and deletes it. So its queues, which have one shard each, do not prevent each removal of a shard.
func playFanOut(a *actor) {
	round := stateOf[int](a)
	*round++
	f := a.newFanOut(fmt.Sprint("tasks", *round))
	a.user = administrator
	if !a.operateAMQP("declares "+f.name, f.declarations()...) || !f.play(a) {
		return
	}
	deletions := []wire.Method{
		&wire.ExchangeDelete{Exchange: f.delayed()}, &wire.ExchangeDelete{Exchange: f.name}, &wire.ExchangeDelete{Exchange: f.deadLetters()}, &wire.QueueDelete{Queue: f.deadLetters()},
	}
	for _, t := range f.queues {
		deletions = append(deletions, &wire.QueueDelete{Queue: t.name})
	}
	a.operateAMQP("deletes "+f.name, deletions...)
	for _, t := range f.queues {
		a.deleteTopic(t) // for its other groups
	}
}

func (a *actor) operateAMQP(note string, methods ...wire.Method) bool {
	return nil == a.record(a.operation(note), func() error {
		if !a.completeAMQP("complete "+note, methods...) {
			return errPending
		}
		return nil
	})
}

// play reports whether both queues are drained. The second one waits for the publishers of the first.
func (f *fanOut) play(a *actor) bool {
	life, end := context.WithCancel(a.ctx)
	var reading, second sync.WaitGroup
	defer reading.Wait()
	defer end()
	reading.Go(func() {
		for period.Sleep(life, time.Second) {
			err := f.readDeadLetters(life, a)
			if life.Err() == nil {
				a.log("the reader of %s is told: %v", f.deadLetters(), err)
			}
		}
	})
	load, stop := context.WithCancel(a.ctx)
	var drained [2]bool
	second.Go(func() { drained[1] = f.queues[1].play(load) })
	drained[0] = f.queues[0].playFor(a.load, 20*time.Second+a.upTo(40*time.Second))
	stop()
	second.Wait()
	return drained[0] && drained[1]
}

// readDeadLetters records each one for the queue that its headers name, until an error or the end of ctx.
func (f *fanOut) readDeadLetters(ctx context.Context, a *actor) error {
	c, err := a.connectAMQP(&wire.BasicConsume{Queue: f.deadLetters()})
	if err != nil {
		return err
	}
	return orClose(ctx, c, func() error {
		for {
			got, err := c.Next(amqpChannel, wire.IDBasicDeliver)
			if err != nil {
				return err
			}
			source, _ := got.Properties.Headers().Get("x-first-death-queue").Text()
			i := slices.IndexFunc(f.queues[:], func(t *topic) bool { return t.name == source })
			if i < 0 {
				a.fail("body", nil, "%s has a dead letter of the queue %q: %.40q", f.deadLetters(), source, got.Body)
				return errPending
			}
			reader := a.newActor(f.deadLetters(), a.feature, f.queues[i])
			reader.group = reader.topic.groups[0]
			if m := reader.identifyAMQP(got); m != nil && reader.belongs(m) {
				reader.observe(reader.event(deadLetter, m, ""))
			}
			if err := c.Send(amqpChannel, &wire.BasicAck{DeliveryTag: got.Method.(*wire.BasicDeliver).DeliveryTag}); err != nil {
				return err
			}
		}
	})
}
