package torture

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

const maxExchangeDelay = 15 * time.Second

func init() {
	register(feature{name: "AMQP publish", queues: true, produce: publishConfirmed})
	register(feature{name: "AMQP transaction", queues: true, produce: publishInTransaction})
}

var errReturned, errNacked = errors.New("the message has no route"), errors.New("the server has sent basic.nack")

// publisher is the state of a producer of AMQP or STOMP. It never repeats a message, because each publication has a new unique key.
type publisher struct {
	amqp      amqpConn
	published uint64              // on that connection
	latest    map[*topic]*message // in each queue of a fan-out
}

// newPublications returns a burst of messages, each followed by its twin if it has one. The default exchange makes the name of a queue their tag.
// fansOut chooses the exchange of the fan-out instead, if the topic has one.
func (a *actor) newPublications(fansOut func() bool, shape func(*message)) (list []*message) {
	const shortBurst, longBurst = 3, 20
	p, count := stateOf[publisher](a), 1+a.below(shortBurst)
	if a.oneIn(12) {
		count = longBurst
	}
	if p.latest == nil {
		p.latest = map[*topic]*message{}
	}
	add := func(place func(*message)) *message {
		m := a.newMessage(func(m *message) {
			place(m)
			shape(m)
			if m.topic.fanOut != nil && m.delay == 0 { // other topics have several queues, and a publisher cannot choose among them
				m.follows, p.latest[m.topic] = p.latest[m.topic], m
			}
		})
		list = append(list, m)
		return m
	}
	for range count {
		if a.topic.fanOut == nil || !fansOut() {
			add(func(m *message) { m.tag = m.topic.name })
			continue
		}
		m := add(func(*message) {})
		twin := add(func(twin *message) {
			twin.topic, twin.original, twin.size, twin.tag = a.topic.fanOut.queues[1], m, m.size, m.tag
		})
		a.locked(func() { m.twin = twin })
	}
	return list
}

// attemptPublications is attempt for a request that gets the messages without their twins, and sets the results that it learns.
func (a *actor) attemptPublications(list []*message, note string, request func(context.Context, []*message, map[*message]result) error) {
	start := a.now()
	a.attempt(list, note, func(ctx context.Context) (results []result) {
		known := map[*message]result{}
		err := request(ctx, slices.DeleteFunc(slices.Clone(list), func(m *message) bool { return m.original != nil }), known)
		var spooled bool // no confirm tells that
		a.locked(func() { spooled = a.topic.isAvailable() && a.disturbed(start-reactionTime, forever, isOutage) })
		for _, m := range list {
			r, ok := known[m.origin()]
			if !ok {
				r = result{outcome: unknown, err: err}
			}
			r.spooled = spooled && r.outcome == succeeded
			results = append(results, r)
		}
		return results
	})
}

// openChannel returns nil unless the actor has a channel in a mode. It changes its node now and then. As clients do, it repeats a binding
// after connecting, because the node may not have heard of that yet.
func (a *actor) openChannel(mode wire.Method) *publisher {
	p := stateOf[publisher](a)
	if p.amqp.Conn != nil && !a.oneIn(20) {
		return p
	}
	p.disconnect()
	methods := []wire.Method{mode}
	if f := a.topic.fanOut; f != nil {
		methods = append(methods, f.binding(f.queues[1]))
	}
	c, err := a.connectAMQP(methods...)
	if err != nil {
		a.log("%s cannot connect: %v", a.name, err)
		return nil
	}
	p.amqp, p.published = c, 0
	return p
}

func (p *publisher) disconnect() {
	if p.amqp.Conn != nil {
		p.amqp.Close()
	}
	p.amqp.Conn = nil
}

// publish writes messages, and then has finish wait for their results.
func (p *publisher) publish(ctx context.Context, list []*message, finish func() error) error {
	c := p.amqp
	err := orClose(ctx, c, func() error {
		for _, m := range list {
			method, properties := &wire.BasicPublish{RoutingKey: m.tag, Mandatory: true}, m.amqpProperties()
			switch {
			case m.isForwarded(): // a mandatory message would return although it is kept
				method.Exchange, method.Mandatory = m.topic.fanOut.delayed(), false
				properties = must(properties.WithHeader("x-delay", wire.Int64Value(m.delay.Milliseconds())))
			case m.twin != nil:
				method.Exchange = m.topic.fanOut.name
			}
			if err := c.Publish(amqpChannel, method, properties, m.body()); err != nil {
				return err
			}
		}
		return finish()
	})
	if err != nil {
		p.disconnect()
	}
	return err
}

// await returns the next method with one of some IDs, and notes the messages that come back before it as refused.
func (p *publisher) await(list []*message, results map[*message]result, ids ...wire.MethodID) (wire.Method, error) {
	for {
		got, err := p.amqp.Next(amqpChannel, append(ids, wire.IDBasicReturn)...)
		if err != nil || got.Method.ID() != wire.IDBasicReturn {
			return got.Method, err
		}
		i := slices.IndexFunc(list, func(m *message) bool { return bytes.Equal(m.body(), got.Body) })
		results[list[i]] = result{outcome: refused, err: errReturned}
	}
}

// conclude gives a result to those of some messages that have none.
func conclude(list []*message, results map[*message]result, r result) {
	for _, m := range list {
		if _, known := results[m]; !known {
			results[m] = r
		}
	}
}

// publishConfirmed has a whole burst in flight. In a fan-out, some bursts go to the delayed exchange.
func publishConfirmed(a *actor) {
	p := a.openChannel(&wire.ConfirmSelect{})
	if p == nil {
		return
	}
	delay, note := time.Duration(0), "with a confirm"
	if a.topic.fanOut != nil && a.oneIn(3) {
		delay, note = time.Millisecond+a.upTo(maxExchangeDelay), "to the delayed exchange"
	}
	burst := a.newPublications(func() bool { return delay > 0 || a.oneIn(2) }, func(m *message) { m.typed, m.delay = true, delay })
	a.attemptPublications(burst, note, func(ctx context.Context, list []*message, results map[*message]result) error {
		before := p.published
		p.published += uint64(len(list))
		tagged := func(tag uint64, multiple bool) []*message {
			if multiple {
				return list[:tag-before]
			}
			return list[tag-before-1 : tag-before]
		}
		return p.publish(ctx, list, func() error {
			for answered := uint64(0); answered < p.published; {
				switch method, err := p.await(list, results, wire.IDBasicAck, wire.IDBasicNack); confirm := method.(type) {
				case *wire.BasicAck:
					answered = confirm.DeliveryTag
					conclude(tagged(answered, confirm.Multiple), results, result{outcome: succeeded})
				case *wire.BasicNack:
					answered = confirm.DeliveryTag
					conclude(tagged(answered, confirm.Multiple), results, result{outcome: unknown, err: errNacked})
				default:
					return err
				}
			}
			return nil
		})
	})
}

// publishInTransaction commits a burst, rolls it back, or hangs up.
func publishInTransaction(a *actor) {
	p := a.openChannel(&wire.TxSelect{})
	if p == nil {
		return
	}
	fansOut := a.oneIn(2) // copies that are stored with the rights of different users are neither atomic nor in order
	burst := a.newPublications(func() bool { return fansOut }, func(m *message) { m.typed, m.due = true, forever })
	if a.topic.fanOut != nil { // each queue is on one shard
		a.locked(func() {
			for _, m := range burst {
				m.batch = slices.DeleteFunc(slices.Clone(burst), func(other *message) bool { return other.topic != m.topic })
			}
		})
	}
	a.attemptPublications(burst, "in a transaction by AMQP", func(ctx context.Context, list []*message, results map[*message]result) error {
		committing := false
		err := p.publish(ctx, list, func() error {
			period.Sleep(ctx, a.upTo(time.Second))
			switch a.below(6) {
			case 0:
				return errCrashed
			case 1:
				return p.amqp.call(&wire.TxRollback{})
			}
			committing = true
			a.locked(func() {
				for _, m := range burst {
					m.due = a.now()
				}
			})
			if err := p.amqp.Send(amqpChannel, &wire.TxCommit{}); err != nil {
				return err
			}
			_, err := p.await(list, results, wire.IDTxCommitOK)
			return err
		})
		if !committing {
			conclude(list, results, result{outcome: refused, err: err})
		} else if err == nil {
			conclude(list, results, result{outcome: succeeded})
		}
		return err
	})
}
