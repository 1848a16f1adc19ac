package amqporacle

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

func get(p *player, ch *channel) {
	m := &wire.BasicGet{Queue: p.queueName(), NoAck: p.chance(0.25)}
	q := p.queueOf(ch, m.Queue)
	if q != nil && q.ready == 0 && p.chance(0.7) {
		return
	}
	m.NoAck = m.NoAck || !p.mayHold(ch, q)
	p.do(ch, m)
}

// mayHold is false if the close of the channel could make two queues drop messages at once.
func (p *player) mayHold(ch *channel, q *queue) bool {
	if q != nil && q.isQuorum() { // RabbitMQ keeps its messages in the order of their return, so one at a time is out
		for _, other := range p.channels() {
			if other.consumer != nil && other.consumer.queue == q || slices.ContainsFunc(other.held(), func(d delivery) bool { return d.queue == q }) {
				return false
			}
		}
	}
	return !p.theme.cascades || (ch.consumer == nil || ch.consumer.queue == q) && !slices.ContainsFunc(ch.held(), func(d delivery) bool { return d.queue != q })
}

func consume(p *player, ch *channel) {
	m := wire.BasicConsume{Queue: p.queueName(), NoAck: p.chance(0.2), NoLocal: p.chance(0.1), Exclusive: !p.theme.quorum && p.chance(0.15)}
	if p.chance(0.7) {
		m.ConsumerTag, m.NoWait = fmt.Sprint("c", len(p.steps)), p.chance(0.1)
	}
	var f fields
	f.maybe(p, p.theme.odd/2, "x-priority", "high")
	f.maybe(p, 0.4, "x-priority", -1, 0, 1, 5)
	f.maybe(p, p.theme.odd, "x-unknown", 1)
	m.Arguments = f.table()
	q := p.queueOf(ch, m.Queue)
	if ch.consumer != nil || !p.mayHold(ch, q) || q != nil && !p.hasOneReceiver(q, &m) {
		return
	}
	if p.theme.quorum && ch.prefetch != 1 {
		p.do(ch, &wire.BasicQos{PrefetchCount: 1})
	}
	ch.consumer = &consumer{m, q}
	p.do(ch, &m)
}

// hasOneReceiver reports whether it is certain who gets each message of a queue, if a consumer is added.
func (p *player) hasOneReceiver(q *queue, m *wire.BasicConsume) bool {
	others := p.consumersOf(q)
	if q.isLimited() || len(others) == 0 || m.Exclusive || others[0].Exclusive {
		return !q.isLimited()
	}
	return q.isSingle() || !p.theme.cascades && !slices.ContainsFunc(others, func(c *consumer) bool { return priorityOf(&c.BasicConsume) == priorityOf(m) })
}

func priorityOf(m *wire.BasicConsume) int64 {
	n, _ := m.Arguments.Get("x-priority").Int64()
	return n
}

func cancel(p *player, ch *channel) {
	if ch.consumer != nil {
		p.do(ch, &wire.BasicCancel{ConsumerTag: ch.consumer.ConsumerTag, NoWait: p.chance(0.1)})
	} else if p.chance(0.1) {
		p.do(ch, &wire.BasicCancel{ConsumerTag: "unknown"})
	}
}

func qos(p *player, ch *channel) {
	// RabbitMQ counts what basic.get has taken towards a new limit of the channel, and never gives that credit back.
	hasGot := slices.ContainsFunc(ch.held(), func(d delivery) bool { return d.consumer == nil })
	p.do(ch, &wire.BasicQos{PrefetchCount: pick[uint16](p, 0, 1, 1, 2, 3), Global: !p.theme.quorum && !hasGot && p.chance(0.3)})
}

func settle(p *player, ch *channel) {
	if busy := slices.DeleteFunc(p.channels(), func(ch *channel) bool { return len(ch.unsettled) == 0 }); len(busy) > 0 {
		ch = pick(p, busy...)
	}
	tag, multiple := pick[uint64](p, 0, 0, 1, 2, 99), p.chance(0.3)
	if len(ch.unsettled) > 0 && p.chance(0.9) {
		tag = pick(p, ch.unsettled...).tag
	} else if !p.chance(0.3) {
		return
	}
	t := ch.transaction
	if t != nil && t.refuses {
		return
	}
	// The effects of one commit come in any order.
	if p.chance(0.35) || t != nil && (t.published != nil || len(t.settled) > 0) {
		p.do(ch, &wire.BasicAck{DeliveryTag: tag, Multiple: multiple})
		return
	}
	requeue := p.chance(0.5)
	if p.chance(0.3) {
		p.do(ch, &wire.BasicReject{DeliveryTag: tag, Requeue: requeue})
	} else {
		p.do(ch, &wire.BasicNack{DeliveryTag: tag, Multiple: multiple && p.moveTogether(ch.covered(tag, true), requeue), Requeue: requeue})
	}
}

// moveTogether reports whether the result of refusing some deliveries at once is certain. RabbitMQ handles those of each consumer, and of
// each basic.get, by themselves.
func (p *player) moveTogether(list []delivery, requeue bool) bool {
	dropsByPriority := func(q *queue) bool { return q.isLimited() && q.Arguments.Has("x-max-priority") }
	if len(list) > 1 && !requeue && slices.ContainsFunc(p.queues, dropsByPriority) {
		return false // such a queue may or may not drop the first dead letter before the second is there
	}
	return !slices.ContainsFunc(list, func(d delivery) bool {
		isApart := len(list) > 1 && (d.consumer == nil || d.consumer != list[0].consumer)
		return isApart && (len(p.consumersOf(d.queue)) > 0 || d.queue.Arguments.Has("x-dead-letter-exchange") && (!requeue || d.queue.isLimited()))
	})
}

func recoverAll(p *player, ch *channel) {
	if (len(ch.unsettled) > 0 || p.chance(0.2)) && p.moveTogether(ch.unsettled, true) {
		p.do(ch, pick[wire.Method](p, &wire.BasicRecover{Requeue: true}, &wire.BasicRecoverAsync{Requeue: true}))
	}
}
