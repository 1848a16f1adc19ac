package torture

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// AMQP 0-9-1, by single methods. Each connection goes to a random node, and has one channel.

const (
	amqpPort    = "5672"
	amqpChannel = 1
)

var errCancelled = errors.New("the server has cancelled the consumer")

type amqpConn struct{ *amqptest.Conn }

// dialPort connects to another port of any node.
func (a *actor) dialPort(ctx context.Context, port string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(a.anyNode()) // the environment has made it
	return a.dial(ctx, "tcp", net.JoinHostPort(host, port))
}

// orClose closes a connection if a step fails, or if ctx ends before it.
func orClose(ctx context.Context, conn io.Closer, step func() error) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err := step()
	if err != nil {
		conn.Close()
	}
	return err
}

// connectAMQP returns a connection on which some methods have succeeded.
func (a *actor) connectAMQP(methods ...wire.Method) (amqpConn, error) {
	ctx, cancel := a.call()
	defer cancel()
	raw, err := a.dialPort(ctx, amqpPort)
	if err != nil {
		return amqpConn{}, err
	}
	c := amqpConn{amqptest.NewConn(raw)}
	if err := orClose(ctx, c, func() error { return c.Open(amqptest.Options{User: a.user, Secret: a.secret}) }); err != nil {
		return amqpConn{}, err
	}
	return c, a.callAMQP(c, methods...)
}

// callAMQP waits for the answer to each method in turn. After an error the connection is closed.
func (a *actor) callAMQP(c amqpConn, methods ...wire.Method) error {
	for _, m := range methods {
		ctx, cancel := a.call()
		err := orClose(ctx, c, func() error { return c.call(m) })
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// completeAMQP repeats some methods on new connections until all have succeeded.
func (a *actor) completeAMQP(goal string, methods ...wire.Method) bool {
	return a.until(goal, func() error {
		c, err := a.connectAMQP(methods...)
		if err == nil {
			c.Close()
		}
		return err
	})
}

func (c amqpConn) call(m wire.Method) error {
	if err := c.Send(amqpChannel, m); err != nil {
		return err
	}
	_, err := c.Next(amqpChannel, m.ID()+1) // the number of each answer follows that of its request
	return err
}

// sayGoodbye is the orderly end of a connection.
func (c amqpConn) sayGoodbye() error {
	_, err := amqptest.Call[*wire.ConnectionCloseOK](c.Conn, 0, &wire.ConnectionClose{Code: wire.ReplySuccess})
	return err
}

// amqpProperties are those of a typed message. Its headers have a value of each kind.
func (m *message) amqpProperties() (p wire.Properties) {
	n := m.origin().number
	nested := must(wire.NewTable(wire.Field{Name: "nothing", Value: wire.VoidValue()}, wire.Field{Name: "odd", Value: wire.BoolValue(n%2 == 1)}))
	for _, f := range []wire.Field{
		{Name: "int8", Value: wire.Int8Value(int8(n))}, {Name: "uint16", Value: wire.Uint16Value(uint16(n))}, {Name: "int64", Value: wire.Int64Value(int64(-n))},
		{Name: "float", Value: wire.Float32Value(float32(n) / 3)}, {Name: "decimal", Value: wire.DecimalValue(2, int32(n))},
		{Name: "time", Value: wire.TimestampValue(uint64(n))}, {Name: "text", Value: wire.StringValue(m.tag)}, {Name: "bytes", Value: wire.BytesValue([]byte{0, 1, 2, byte(n)})},
		{Name: "array", Value: wire.ArrayValue(must(wire.NewArray(wire.Int32Value(int32(n)), wire.TableValue(nested))))},
	} {
		p = must(p.WithHeader(f.Name, f.Value))
	}
	return must(must(p.With(wire.MessageID, wire.StringValue(m.origin().id()))).With(wire.DeliveryMode, wire.Uint8Value(uint8(1+n%2))))
}

// identifyAMQP is identify for a delivery. It also requires the routing key and the properties that a typed message was published with.
func (a *actor) identifyAMQP(got amqptest.Message) *message {
	headers := got.Properties.Headers()
	padding, _ := headers.Get(paddingProperty).Text()
	m := a.identify(got.Body, padding)
	if m == nil || !m.typed {
		return m
	}
	for name := range got.Properties.Headers().All() {
		if strings.HasPrefix(string(name), "x-") { // the server sets these: the count of deliveries, the history of a dead letter, and the delay
			headers = headers.Without(string(name))
		}
	}
	own, key := must(got.Properties.With(wire.Headers, wire.TableValue(headers))), got.Method.(*wire.BasicDeliver).RoutingKey
	if key != m.tag || !bytes.Equal(own.Bytes(), m.amqpProperties().Bytes()) {
		a.fail("body", m, "%s has got %s with the key %q and the properties %q, and not %q", a.name, m, key, own.Bytes(), m.amqpProperties().Bytes())
	}
	return m
}

// amqpSubscription implements [subscription].
type amqpSubscription struct {
	amqpConn
	actor *actor
}

const consumerTag = "member"

func subscribeAMQP(a *actor) (subscription, error) {
	c, err := a.connectAMQP(&wire.BasicQos{PrefetchCount: uint16(a.choosePrefetch())}, &wire.BasicConsume{Queue: a.topic.name, ConsumerTag: consumerTag})
	return amqpSubscription{c, a}, err
}

func (s amqpSubscription) next() (*offer, error) {
	got, err := s.Next(amqpChannel, wire.IDBasicDeliver, wire.IDBasicCancel, wire.IDBasicCancelOK)
	switch d := got.Method.(type) {
	case *wire.BasicDeliver:
		count, _ := got.Properties.Headers().Get(deliveryCount).Int64()
		return &offer{message: s.actor.identifyAMQP(got), redelivered: d.Redelivered, count: int(count), settle: func(kind eventKind) error {
			if kind == acked {
				return s.Send(amqpChannel, &wire.BasicAck{DeliveryTag: d.DeliveryTag})
			}
			return s.Send(amqpChannel, &wire.BasicNack{DeliveryTag: d.DeliveryTag, Requeue: kind == released})
		}}, nil
	case *wire.BasicCancel:
		return nil, errCancelled
	case *wire.BasicCancelOK:
		return nil, s.sayGoodbye()
	}
	return nil, err
}

func (s amqpSubscription) confirm() error {
	return s.call(&wire.ExchangeDeclare{Exchange: "amq.direct", Passive: true})
}

func (s amqpSubscription) cancel() error {
	return s.Send(amqpChannel, &wire.BasicCancel{ConsumerTag: consumerTag})
}
