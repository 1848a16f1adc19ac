package amqporacle

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// channel is what the player knows of a channel from its opening to its close.
type channel struct {
	*connection
	number uint16
	ended  bool

	lastQueue   string
	prefetch    uint16
	consumer    *consumer // at most one, because two would share the delivery tags in any order
	unsettled   []delivery
	confirms    bool
	published   uint64
	unconfirmed []uint64
	transaction *transaction
}

type consumer struct {
	wire.BasicConsume
	queue *queue
}

type delivery struct {
	tag      uint64
	queue    *queue
	consumer *consumer // nil for basic.get
}

// transaction is what a channel has done since its last commit.
type transaction struct {
	published *wire.BasicPublish // the latest message
	settled   []delivery
	outdated  bool // a queue has been deleted since its first message
	refuses   bool // it has a basic.nack or basic.reject
}

func (ch *channel) String() string { return fmt.Sprintf("%c%d", 'A'+ch.index, ch.number) }

func (ch *channel) isOpen() bool { return !ch.ended && !ch.closed }

// held returns the deliveries that go back to their queues when the channel closes.
func (ch *channel) held() []delivery {
	return slices.Concat(ch.unsettled, cmp.Or(ch.transaction, &transaction{}).settled)
}

// channels returns the channels that play.
func (p *player) channels() []*channel {
	return slices.Concat(p.connections[0].channels[1:], p.connections[1].channels[1:])
}

var withoutLineEnds = strings.NewReplacer("\n", "", "\r", "").Replace

// queueOf returns the queue that a name stands for on a channel, or nil.
func (p *player) queueOf(ch *channel, name string) *queue {
	name = cmp.Or(withoutLineEnds(name), ch.lastQueue)
	if i := slices.IndexFunc(p.queues, func(q *queue) bool { return q.Queue == name }); i >= 0 {
		return p.queues[i]
	}
	return nil
}

func (p *player) consumersOf(q *queue) (list []*consumer) {
	for _, ch := range p.channels() {
		if ch.consumer != nil && ch.consumer.queue == q {
			list = append(list, ch.consumer)
		}
	}
	return list
}

func hasReply(m wire.Method) bool {
	switch m.(type) {
	case *wire.BasicPublish, *wire.BasicAck, *wire.BasicNack, *wire.BasicReject, *wire.BasicRecoverAsync:
		return false
	}
	noWait := reflect.ValueOf(m).Elem().FieldByName("NoWait")
	return !noWait.IsValid() || !noWait.Bool()
}

// sending notes a request before its answers come. If it fails, the channel ends anyway.
func (ch *channel) sending(m wire.Method) {
	switch m := m.(type) {
	case *wire.BasicPublish:
		if ch.confirms {
			ch.published++
			ch.unconfirmed = append(ch.unconfirmed, ch.published)
		} else if ch.transaction != nil {
			ch.transaction.published = m
		}
	case *wire.BasicAck:
		ch.settle(m.DeliveryTag, m.Multiple, false)
	case *wire.BasicNack:
		ch.settle(m.DeliveryTag, m.Multiple, true)
	case *wire.BasicReject:
		ch.settle(m.DeliveryTag, false, true)
	case *wire.BasicRecover, *wire.BasicRecoverAsync:
		ch.unsettled = nil
	case *wire.BasicQos:
		ch.prefetch = m.PrefetchCount
	case *wire.ConfirmSelect:
		ch.confirms = true
	case *wire.TxSelect:
		ch.transaction = cmp.Or(ch.transaction, &transaction{})
	case *wire.TxCommit:
		ch.transaction = &transaction{}
	case *wire.TxRollback:
		ch.unsettled, ch.transaction = ch.held(), &transaction{}
		slices.SortFunc(ch.unsettled, func(a, b delivery) int { return cmp.Compare(a.tag, b.tag) })
	}
}

// covered returns the deliveries that an acknowledgement is about.
func (ch *channel) covered(tag uint64, multiple bool) []delivery {
	return slices.DeleteFunc(slices.Clone(ch.unsettled), func(d delivery) bool { return d.tag != tag && !(multiple && (d.tag < tag || tag == 0)) })
}

func (ch *channel) settle(tag uint64, multiple, refuses bool) {
	covered := ch.covered(tag, multiple)
	ch.unsettled = slices.DeleteFunc(ch.unsettled, func(d delivery) bool { return slices.Contains(covered, d) })
	if t := ch.transaction; t != nil {
		t.settled, t.refuses = append(t.settled, covered...), t.refuses || refuses
	}
}

// succeeded notes a request that has left its channel open. reply is nil if the request has none.
func (p *player) succeeded(ch *channel, m, reply wire.Method) {
	switch m := m.(type) {
	case *wire.QueueDeclare:
		q := &queue{QueueDeclare: *m}
		q.Queue, q.NoWait = withoutLineEnds(m.Queue), false
		if ok, hasName := reply.(*wire.QueueDeclareOK); hasName {
			q.Queue = ok.Queue
			cmp.Or(p.queueOf(ch, q.Queue), q).hideConsumers(ok)
		}
		if m.Exclusive {
			q.owner = ch.connection
		}
		ch.lastQueue = q.Queue
		if !m.Passive && p.queueOf(ch, q.Queue) == nil {
			p.queues = append(p.queues, q)
		}
	case *wire.ExchangeDeclare:
		if !m.Passive {
			p.exchanges = append(slices.DeleteFunc(p.exchanges, func(e *wire.ExchangeDeclare) bool { return e.Exchange == m.Exchange }), m)
		}
	case *wire.BasicGet:
		if ok, hasMessage := reply.(*wire.BasicGetOK); hasMessage && !m.NoAck {
			ch.unsettled = append(ch.unsettled, delivery{ok.DeliveryTag, p.queueOf(ch, m.Queue), nil})
		}
	case *wire.BasicCancel:
		if ch.consumer != nil && ch.consumer.ConsumerTag == m.ConsumerTag {
			ch.consumer = nil
		}
	}
}

// note takes a method of a channel. It returns true for one that is no reply, and has become an event.
func (p *player) note(ch *channel, m amqptest.Message) (isEvent bool) {
	switch method := m.Method.(type) {
	case *wire.BasicAck:
		p.confirm(ch, method.DeliveryTag, method.Multiple, func(tag uint64) wire.Method { return &wire.BasicAck{DeliveryTag: tag} })
		return true
	case *wire.BasicNack:
		p.confirm(ch, method.DeliveryTag, method.Multiple, func(tag uint64) wire.Method { return &wire.BasicNack{DeliveryTag: tag, Requeue: method.Requeue} })
		return true
	case *wire.BasicDeliver:
		if c := ch.consumer; c != nil && !c.NoAck {
			ch.unsettled = append(ch.unsettled, delivery{method.DeliveryTag, c.queue, c})
		}
		if to := m.Properties.Text(wire.ReplyTo); strings.HasPrefix(to, directReplyTo) {
			p.requester = to
		}
		isEvent = true
	case *wire.BasicCancel:
		ch.consumer, isEvent = nil, true
	case *wire.BasicReturn:
		isEvent = true
	case *wire.BasicConsumeOK:
		ch.consumer.ConsumerTag = method.ConsumerTag
	case *wire.ChannelClose:
		_ = ch.Send(ch.number, &wire.ChannelCloseOK{}) // the next read fails too
		ch.ended = true
	case *wire.ChannelCloseOK:
		ch.ended = true
	}
	if isEvent {
		p.addEvent(ch, m)
	}
	return isEvent
}

// confirm adds an event for each message that a confirm is about, because a server may join confirms as it likes.
func (p *player) confirm(ch *channel, tag uint64, multiple bool, single func(tag uint64) wire.Method) {
	for len(ch.unconfirmed) > 0 && multiple && ch.unconfirmed[0] < tag {
		p.addEvent(ch, amqptest.Message{Method: single(ch.unconfirmed[0])})
		ch.unconfirmed = ch.unconfirmed[1:]
	}
	ch.unconfirmed = slices.DeleteFunc(ch.unconfirmed, func(other uint64) bool { return other == tag })
	p.addEvent(ch, amqptest.Message{Method: single(tag)})
}
