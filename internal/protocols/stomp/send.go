package stomp

import (
	"bytes"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// publication is the message of a SEND.
type publication struct {
	*queues.Message
	// queue is declared if the message finds no destination, or in any case if the frame describes it. It is nil unless the kind is toQueue.
	queue     *wire.QueueDeclare
	described bool
}

func (c *connection) send(r *request) error {
	t, err := c.transactions.of(r)
	if err != nil {
		return err
	}
	p, err := c.publicationOf(r)
	if err != nil {
		return err
	}
	if t != nil {
		t.messages = append(t.messages, p)
		return c.extend(t, r)
	}
	routed, err := c.route(p)
	if err != nil {
		return err
	}
	reservation, wanted := r.memory, r.receipt
	r.memory = nil
	c.publisher.Publish(routed, func(err error) {
		reservation.Release()
		switch {
		case err == nil:
			c.confirm(wanted)
		case wanted != nil || !errors.Is(err, queues.ErrFull):
			c.fail(sendError(err), wanted)
		}
	})
	return nil
}

func sendError(err error) error {
	if errors.Is(err, queues.ErrFull) {
		return refusal.New(refusal.Conflict, "%v", err)
	}
	return err
}

func (c *connection) publicationOf(r *request) (*publication, error) {
	d, err := r.destination()
	if err != nil {
		return nil, err
	}
	properties, err := r.properties()
	if err != nil {
		return nil, err
	}
	if name, ok := r.Get("user-id"); ok && name != c.user {
		return nil, refusal.New(refusal.InvalidParameter, "user_id property set to '%s' but authenticated user was '%s'", name, c.user)
	}
	if id, _ := r.Get("reply-to"); strings.HasPrefix(id, string(toTempQueue)) {
		q, err := c.replyQueue(id)
		if err == nil {
			properties, err = properties.With(wire.ReplyTo, wire.StringValue(q.Name))
		}
		if err != nil {
			return nil, err
		}
	}
	p := &publication{described: r.describesQueue()}
	if d.kind == toQueue {
		if p.queue, err = r.queueDeclaration(d.key); err != nil {
			return nil, err
		}
	}
	p.Message, err = mapping.MessageOf(&wire.BasicPublish{Exchange: d.exchange, RoutingKey: d.key}, properties, bytes.Clone(r.Body))
	return p, err
}

// replyQueue returns the queue for which /temp-queue/name stands on this connection. The connection subscribes to it under that id.
func (c *connection) replyQueue(id string) (*queues.Queue, error) {
	key := subscriptionKey{id: strings.Clone(id)}
	if s := c.subscription(key); s != nil {
		return s.queue, nil
	}
	s, err := c.newSubscription(key)
	if err != nil {
		return nil, err
	}
	s.queue, err = c.client.DeclareQueue(c.work, queues.Definition{Name: "amq.gen-" + rand.Text(), Exclusive: true, AutoDelete: true})
	if err == nil {
		err = s.open()
	}
	if err != nil {
		return nil, err
	}
	s.ownsQueue = true
	s.start()
	return s.queue, nil
}

func (c *connection) route(p *publication) (queues.Routed, error) {
	if p.queue == nil || !p.described {
		if routed, err := c.publisher.Route(p.Message); err != nil || p.queue == nil || !routed.IsEmpty() {
			return routed, err
		}
	}
	if _, err := c.declare(p.queue); err != nil {
		return queues.Routed{}, err
	}
	return c.publisher.Route(p.Message)
}
