package amqp

import (
	"crypto/rand"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// directReplyTo is the name under which a channel consumes replies without declaring a queue. The server makes an exclusive queue for the
// consumer, and puts that queue's name into the channel's requests.
const directReplyTo = "amq.rabbitmq.reply-to"

// replyConsumer returns the channel's consumer of replies, or nil.
func (ch *channel) replyConsumer() *consumer {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if c := ch.replies; c != nil && ch.consumers[c.tag] == c {
		return c
	}
	return nil
}

func (ch *channel) declareReplyQueue(m *wire.BasicConsume) (*queues.Queue, error) {
	switch {
	case !m.NoAck:
		return nil, refuse(wire.PreconditionFailed, "reply consumer cannot acknowledge")
	case ch.replyConsumer() != nil:
		return nil, refuse(wire.PreconditionFailed, "reply consumer already set")
	}
	return ch.conn.client.DeclareQueue(ch.conn.work, queues.Definition{Name: directReplyTo + "." + rand.Text(), Exclusive: true, AutoDelete: true})
}

// withReplyQueue returns the properties of a request with the address of the channel's reply queue.
func (ch *channel) withReplyQueue(p wire.Properties) (wire.Properties, error) {
	if to, _ := p.Get(wire.ReplyTo).Bytes(); string(to) != directReplyTo {
		return p, nil
	}
	c := ch.replyConsumer()
	if c == nil {
		return p, refuse(wire.PreconditionFailed, "fast reply consumer does not exist")
	}
	return p.With(wire.ReplyTo, wire.StringValue(c.queue.Name))
}

func isReplyQueue(name string) bool {
	return name == directReplyTo || strings.HasPrefix(name, directReplyTo+".")
}

// describeReplyQueue answers queue.declare, by which clients ask whether the server has the feature, or whether a requester still waits.
func (ch *channel) describeReplyQueue(m *wire.QueueDeclare) error {
	if m.Queue != directReplyTo {
		if _, err := ch.conn.client.Queue(m.Queue); err != nil && !refusal.Is(err, refusal.IllegalOperation) {
			return err
		}
	}
	return ch.reply(m.NoWait, &wire.QueueDeclareOK{Queue: m.Queue, ConsumerCount: 1})
}
