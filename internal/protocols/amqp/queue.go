package amqp

import (
	"crypto/rand"
	"math"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

func count[N int | int64](n N) uint32 { return uint32(min(int64(n), math.MaxUint32)) }

func (ch *channel) dispatchQueue(m wire.Method) error {
	switch m := m.(type) {
	case *wire.QueueDeclare:
		return ch.declareQueue(m)
	case *wire.QueueDelete:
		return ch.deleteQueue(m)
	case *wire.QueuePurge:
		return ch.purge(m)
	case *wire.QueueBind:
		b, err := ch.queueBinding(m.Queue, m.Exchange, m.RoutingKey, m.Arguments)
		if err == nil {
			err = ch.bind(b, m.Arguments)
		}
		if err != nil {
			return err
		}
		return ch.reply(m.NoWait, &wire.QueueBindOK{})
	case *wire.QueueUnbind:
		b, err := ch.queueBinding(m.Queue, m.Exchange, m.RoutingKey, m.Arguments)
		if err == nil {
			err = ch.unbind(b)
		}
		if err != nil {
			return err
		}
		return ch.reply(false, &wire.QueueUnbindOK{})
	}
	return unexpected(m)
}

// queueName replaces an empty name by that of the queue which the channel has declared last.
func (ch *channel) queueName(name string) (string, error) {
	switch {
	case name != "":
		return name, nil
	case ch.lastQueue == "":
		return "", refuse(wire.NotFound, "no previously declared queue")
	}
	return ch.lastQueue, nil
}

func (ch *channel) queue(name string) (*queues.Queue, error) {
	name, err := ch.queueName(name)
	if err != nil {
		return nil, err
	}
	return ch.conn.client.CurrentQueue(ch.conn.work, name)
}

func (ch *channel) queueBinding(queue, exchange, key string, args wire.Table) (*queues.Binding, error) {
	name, err := ch.queueName(queue)
	if queue == "" && key == "" {
		key = name
	}
	b := mapping.BindingOf(key, args)
	b.Source, b.Destination = withoutLineEnds(exchange), withoutLineEnds(name)
	return b, err
}

func (ch *channel) declareQueue(m *wire.QueueDeclare) error {
	if isReplyQueue(m.Queue) {
		return ch.describeReplyQueue(m)
	}
	q, err := ch.findOrCreate(m)
	if err != nil {
		return err
	}
	ch.lastQueue = q.Name
	consumers, err := ch.conn.client.Consumers(ch.conn.work, q)
	if err != nil || m.NoWait {
		return err
	}
	ready, err := ch.conn.client.Ready(ch.conn.work, q)
	if err != nil {
		return err
	}
	return ch.reply(false, &wire.QueueDeclareOK{Queue: q.Name, MessageCount: count(ready), ConsumerCount: count(consumers)})
}

func (ch *channel) findOrCreate(m *wire.QueueDeclare) (*queues.Queue, error) {
	name := withoutLineEnds(m.Queue)
	switch {
	case m.Passive:
		return ch.conn.client.CurrentQueue(ch.conn.work, name)
	case strings.HasPrefix(name, reservedPrefix):
		return nil, reservedName("queue", name)
	case name == "":
		name = reservedPrefix + "gen-" + rand.Text()
	}
	return mapping.DeclareQueue(ch.conn.work, ch.conn.client, name, m)
}

func (ch *channel) deleteQueue(m *wire.QueueDelete) error {
	ch.deleting.Lock()
	defer ch.deleting.Unlock()
	var dropped int64
	q, err := ch.queue(withoutLineEnds(m.Queue))
	if err == nil {
		dropped, err = ch.conn.client.DeleteQueue(ch.conn.work, q, m.IfUnused, m.IfEmpty)
	}
	if err != nil && !refusal.Is(err, refusal.NotFound) {
		return err
	}
	return ch.reply(m.NoWait, &wire.QueueDeleteOK{MessageCount: count(dropped)})
}

func (ch *channel) purge(m *wire.QueuePurge) error {
	q, err := ch.queue(m.Queue)
	if err != nil {
		return err
	}
	purged, err := ch.conn.client.Purge(ch.conn.work, q)
	if err != nil {
		return err
	}
	return ch.reply(m.NoWait, &wire.QueuePurgeOK{MessageCount: count(purged)})
}
