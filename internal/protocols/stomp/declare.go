package stomp

import (
	"crypto/md5" //nolint:gosec // it makes the names that RabbitMQ makes
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

const subscriptionPrefix = "stomp-subscription-"

// The headers that describe a queue. The first two lists become its arguments.
var (
	numberArguments = []string{"x-expires", "x-max-length", "x-max-length-bytes", "x-max-priority", "x-message-ttl", "x-delivery-limit"}
	textArguments   = []string{"x-dead-letter-exchange", "x-dead-letter-routing-key", "x-queue-type", "x-overflow"}
	queueHeaders    = slices.Concat(numberArguments, textArguments, []string{"durable", "auto-delete", "exclusive"})
)

func (r *request) describesQueue() bool {
	return slices.ContainsFunc(r.Headers, func(h frame.Header) bool { return slices.Contains(queueHeaders, h.Name) })
}

// isDurable reports whether a subscription is.
func (r *request) isDurable() bool { return r.flag("durable", r.flag("persistent", false)) }

// declaration returns the defaults as the headers change them.
func (r *request) declaration(defaults wire.QueueDeclare) (m *wire.QueueDeclare, err error) {
	var fields []wire.Field
	for _, h := range r.Headers {
		if slices.Contains(textArguments, h.Name) {
			fields = append(fields, wire.Field{Name: h.Name, Value: wire.StringValue(strings.TrimSpace(h.Value))})
		} else if slices.Contains(numberArguments, h.Name) {
			n, err := r.number(h.Name, math.MinInt64, math.MaxInt64)
			if err != nil {
				return nil, err
			}
			fields = append(fields, wire.Field{Name: h.Name, Value: wire.Int64Value(n)})
		}
	}
	m = &defaults
	m.AutoDelete, m.Exclusive = r.flag("auto-delete", m.AutoDelete), r.flag("exclusive", m.Exclusive)
	m.Arguments, err = wire.NewTable(fields...)
	return m, err
}

// queueDeclaration describes the queue of a destination /queue/name.
func (r *request) queueDeclaration(name string) (*wire.QueueDeclare, error) {
	durable := r.flag("durable", true)
	return r.declaration(wire.QueueDeclare{Queue: name, Durable: durable, AutoDelete: !durable, Exclusive: !durable})
}

// subscriptionDeclaration describes the queue of a subscription to an exchange. isPrivate says that nobody can name that queue again.
func (r *request) subscriptionDeclaration(d destination) (_ *wire.QueueDeclare, isPrivate bool, _ error) {
	m := wire.QueueDeclare{Durable: r.isDurable(), AutoDelete: true, Exclusive: d.kind == toExchange}
	switch name, isNamed := r.Get("x-queue-name"); {
	case isNamed && (name == "" || !isName(name)):
		return nil, false, misspelt("Invalid header", "'x-queue-name' must be one line of 1 to %d bytes", wire.MaxShortString)
	case isNamed:
		m.Queue = name
	case m.Durable:
		id, _ := r.Get("id")
		m.Queue = durableName(d.key, id)
	default: // only an exclusive queue is deleted if this node fails before the queue has had a consumer
		m.Queue, m.Exclusive, isPrivate = subscriptionPrefix+rand.Text(), m.Exclusive || r.flag("auto-delete", true), true
	}
	declared, err := r.declaration(m)
	return declared, isPrivate, err
}

// durableName returns the name that RabbitMQ gives the queue of a durable subscription, so that an imported queue finds its subscriber. It
// is the hash of a pair of strings in Erlang's external format.
func durableName(key, id string) string {
	const version, smallTuple, emptyList, text = 131, 104, 106, 107
	term := []byte{version, smallTuple, 2}
	for _, s := range []string{key, id} {
		if s == "" {
			term = append(term, emptyList)
		} else {
			term = append(binary.BigEndian.AppendUint16(append(term, text), uint16(len(s))), s...)
		}
	}
	sum := md5.Sum(term) //nolint:gosec // see the import
	return subscriptionPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
}

// declare creates a queue that a client has named, or compares the existing one.
func (c *connection) declare(m *wire.QueueDeclare) (*queues.Queue, error) {
	if strings.HasPrefix(m.Queue, "amq.") {
		return nil, refusal.New(refusal.InvalidName, "queue name '%s' contains reserved prefix 'amq.*'", m.Queue)
	}
	return mapping.DeclareQueue(c.work, c.client, m.Queue, m)
}

// namedQueue returns the queue of a destination that is no exchange. A frame that describes nothing takes an existing queue as it is.
func (c *connection) namedQueue(r *request, d destination) (*queues.Queue, error) {
	q, err := c.client.CurrentQueue(c.work, d.key)
	if d.kind != toQueue || !r.describesQueue() && !refusal.Is(err, refusal.NotFound) {
		return q, err
	}
	m, err := r.queueDeclaration(d.key)
	if err != nil {
		return nil, err
	}
	return c.declare(m)
}
