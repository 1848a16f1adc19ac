package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// The consumers of a queue are a group with the name of its topic. Unless the queue is part of a fan-out, it has adopted that topic.

// deliveryCount is the header with the number of earlier deliveries, which a queue with a delivery limit sets.
const deliveryCount = "x-delivery-count"

var queueKind = groupKind{queue: true, leased: true, renewed: true, endless: true, resets: true}

func init() {
	register(feature{name: "AMQP consumer", queues: true, group: queueKind, consume: func(ctx context.Context, a *actor) error {
		return a.consumeQueue(ctx, subscribeAMQP)
	}})
}

func (t *topic) declaration() *wire.QueueDeclare {
	arguments := []wire.Field{{Name: "x-delivery-limit", Value: wire.Int32Value(math.MaxInt32)}}
	if t.fanOut != nil {
		arguments = append(arguments, wire.Field{Name: "x-dead-letter-exchange", Value: wire.StringValue(t.fanOut.deadLetters())})
	}
	return &wire.QueueDeclare{Queue: t.name, Durable: true, Arguments: must(wire.NewTable(arguments...))}
}

// subscription is the connection of a queue's consumer.
type subscription interface {
	io.Closer
	// next waits for a delivery. After a cancellation it ends the connection in order, and returns nil.
	next() (*offer, error)
	// confirm returns when the server has answered a request that has followed all settlements.
	confirm() error
	// cancel asks for no more deliveries. Any goroutine may call it.
	cancel() error
}

// offer is a delivery of a queue.
type offer struct {
	message     *message // nil: nobody has sent it
	redelivered bool
	count       int                   // of earlier deliveries
	settle      func(eventKind) error // acked, released or rejected
}

func (a *actor) choosePrefetch() int { return pick(a.random, 1, 4, 50) }

var errUnconfirmed = errors.New("no answered request has followed")

// consumeQueue is a member until ctx ends, or until it dies with a message that it has not settled.
func (a *actor) consumeQueue(ctx context.Context, subscribe func(*actor) (subscription, error)) error {
	const dying = 150 // one in so many
	began := a.now()
	s, err := subscribe(a)
	if err != nil {
		return err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() {
		a.observe(a.event(membership, nil, "cancels"))
		time.AfterFunc(callTime, func() { s.Close() })
		_ = s.cancel() // the next read fails too
	})()
	var settlements timeline
	finish := func(r result) {
		for _, e := range settlements {
			a.finish(e, r)
		}
		settlements = nil
	}
	defer finish(result{outcome: unknown, err: errUnconfirmed})
	for previous := (*event)(nil); ; {
		o, err := s.next()
		if o == nil || o.message == nil {
			return err
		}
		m := o.message
		if !a.belongs(m) {
			_ = o.settle(acked) // the next read fails too
			continue
		}
		d := a.recordOffer(o, began, previous)
		if !o.redelivered {
			previous = d
		}
		if a.topic.load.Err() == nil && !a.isCalm() && a.oneIn(dying) {
			return errCrashed
		}
		kind := acked
		if a.handle(ctx, m, true) != nil {
			kind = released
			if a.topic.fanOut != nil && a.oneIn(2) {
				kind = rejected
			}
		}
		settlements = append(settlements, a.begin(a.event(kind, m, "")))
		if err := o.settle(kind); err != nil {
			return err
		}
		if a.oneIn(3) { // so that the server has several settlements at a time
			continue
		}
		if err := s.confirm(); err != nil {
			return err
		}
		finish(result{outcome: succeeded})
	}
}

// recordOffer records a delivery to a consumer that has begun at a time. Only the flag makes it a further attempt.
func (a *actor) recordOffer(o *offer, began time.Duration, previous *event) *event {
	attempt := 1
	if o.redelivered {
		attempt += max(o.count, 1)
	}
	e := a.event(delivered, o.message, fmt.Sprint("attempt ", attempt))
	e.end, e.outcome, e.attempt, e.previous = a.now(), succeeded, attempt, previous
	a.locked(func() { e.start = max(began, o.message.events[0].start) })
	return a.add(e)
}
