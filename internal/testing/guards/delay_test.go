package guards

import (
	"cmp"
	"time"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// withDelayedExchange makes a queue of the cell's topic, and a delayed exchange of its name.
func withDelayedExchange(c *cell) {
	arguments, _ := wire.NewTable(wire.Field{Name: "x-delayed-type", Value: wire.StringValue("fanout")}) // it is valid
	c.must("", c.askOverAMQP(root, durable(c.name), &wire.ExchangeDeclare{Exchange: c.name, Type: "x-delayed-message", Durable: true, Arguments: arguments}))
}

// publishDelayed publishes the cell's message, and waits for its copy. A guard that acts when the message is due gets the time to do wrong.
func (c *cell) publishDelayed(as credential) error {
	p, _ := wire.Properties{}.WithHeader("x-delay", wire.Int32Value(1)) // they are valid
	p, _ = p.With(wire.MessageID, wire.StringValue(c.name))
	err := c.overAMQP(as, func(a amqpConn) error {
		return cmp.Or(a.Publish(1, &wire.BasicPublish{Exchange: c.name}, c.withClaims(p), []byte(c.body())), a.flush())
	})
	if err != nil {
		return err
	}
	if c.isGuarded() && c.column != drained {
		<-time.After(withdrawalTime)
		return c.explained(errNotAccepted)
	}
	c.eventually("the due message", func() bool { return c.lists("/topics/{topic}/messages", c.body()) })
	return c.broken
}

func delayWays() []*way {
	const routed = stores | routes | namesExchange
	bind := func(c *cell, as credential) error {
		withDelayedExchange(c)
		return c.askOverAMQP(as, c.queueBinding())
	}
	return []*way{
		amqpWay(wire.IDBasicPublish, "to a delayed exchange", routed|publishes, publish, func(c *cell) { c.must("", bind(c, root)) }, func(c *cell) error {
			return c.publishDelayed(c.as)
		}),
		amqpWay(wire.IDQueueBind, "from a delayed exchange, before the guard", routed|ofQueue|waits|uncounted, transform, func(c *cell) {
			if c.column.waiting {
				close(c.withdrawn)
			} else {
				c.refusal = bind(c, c.as)
			}
		}, func(c *cell) error {
			if c.column.waiting {
				if err := bind(c, c.as); err != nil {
					return err
				}
				close(c.began)
				<-c.withdrawn
			}
			return c.publishDelayed(root)
		}),
	}
}
