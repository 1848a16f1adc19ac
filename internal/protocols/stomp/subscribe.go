package stomp

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// subscriptionKey has the id of a subscription or, since version 1.0 needs none, its destination.
type subscriptionKey struct{ id, destination string }

func (k subscriptionKey) String() string { return k.id + k.destination }

func (r *request) subscriptionKey() (key subscriptionKey, _ error) {
	id, hasID := r.Get("id")
	to, hasDestination := r.Get("destination")
	switch {
	case strings.HasPrefix(id, string(toTempQueue)):
		return key, misspelt("Invalid id", "%s 'id' may not start with %s", r.Command, toTempQueue)
	case hasID:
		return subscriptionKey{id: id}, nil
	case r.isDurable():
		return key, misspelt("Missing Header", "Header 'id' is required for durable subscriptions")
	case !hasDestination:
		return key, misspelt("Missing destination or id", "%s must include a 'destination' or 'id' header", r.Command)
	}
	return subscriptionKey{destination: to}, nil
}

func (c *connection) subscribe(r *request) error {
	for i, h := range r.Headers { // what a subscription keeps must not keep all headers in memory
		r.Headers[i].Value = strings.Clone(h.Value)
	}
	d, err := r.destination()
	if err != nil {
		return err
	}
	s, err := c.subscriptionOf(r)
	if err != nil {
		return err
	}
	s.source = d
	if d.exchange != "" {
		err = c.openOnExchange(r, s)
	} else if s.queue, err = c.namedQueue(r, d); err == nil {
		err = s.open()
	}
	if err != nil {
		return err
	}
	c.confirm(r.receipt)
	s.start()
	return nil
}

// subscriptionOf returns a subscription without its queue.
func (c *connection) subscriptionOf(r *request) (*subscription, error) {
	key, err := r.subscriptionKey()
	if err != nil {
		return nil, err
	}
	s, err := c.newSubscription(key)
	if err != nil {
		return nil, err
	}
	if mode, ok := r.Get("ack"); ok {
		s.mode = ackMode(mode)
	}
	if s.mode != ackAuto && s.mode != ackCumulative && s.mode != ackIndividual {
		return nil, misspelt("Invalid header", "'ack' is %.40q, and must be %s, %s or %s", s.mode, ackAuto, ackCumulative, ackIndividual)
	}
	prefetch, badPrefetch := r.number("prefetch-count", 0, math.MaxUint16)
	priority, badPriority := r.number("x-priority", math.MinInt32, math.MaxInt32)
	timeout, badTimeout := r.number("x-consumer-timeout", 1, math.MaxInt32)
	s.prefetch, s.priority, s.ackTimeout = prefetch, priority, time.Duration(timeout)*time.Millisecond
	return s, cmp.Or(badPrefetch, badPriority, badTimeout)
}

// openOnExchange gives a subscription a queue, and binds that.
func (c *connection) openOnExchange(r *request, s *subscription) error {
	m, isPrivate, err := r.subscriptionDeclaration(s.source)
	if err != nil {
		return err
	}
	if _, err := c.client.CurrentExchange(c.work, s.source.exchange); err != nil {
		return err
	}
	if s.queue, err = c.declare(m); err != nil {
		return err
	}
	s.ownsQueue = isPrivate
	if err = s.open(); err == nil {
		b := mapping.BindingOf(s.source.key, wire.Table{})
		b.Source, b.Destination = s.source.exchange, m.Queue
		if err = c.client.Bind(c.work, b); err != nil {
			s.close()
		}
	}
	if err != nil && isPrivate && !m.Exclusive {
		_, _ = c.client.DeleteQueue(c.work, s.queue, false, false) // the first error says more
	}
	return err
}

func (c *connection) unsubscribe(r *request) error {
	key, err := r.subscriptionKey()
	if err != nil {
		return err
	}
	s := c.subscription(key)
	if s == nil || !s.remove() {
		return misspelt("No subscription found", "UNSUBSCRIBE must refer to an existing subscription.\nSubscription to '%.300s' not found.", key)
	}
	s.stop()
	<-s.done
	s.close()
	if s.source.kind == toTopic && r.isDurable() {
		if _, err := c.client.DeleteQueue(c.work, s.queue, false, false); err != nil && !refusal.Is(err, refusal.NotFound) {
			return err
		}
	}
	c.confirm(r.receipt)
	return nil
}
