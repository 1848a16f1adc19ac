package guards

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/message"
)

func amqpEntry(id wire.MethodID) string { return "AMQP " + id.String() }

// amqpMethods are the methods about exchanges, queues, messages and transactions, without their answers.
func amqpMethods() (list []wire.MethodID) {
	for _, class := range []wire.MethodID{wire.ClassExchange, wire.ClassQueue, wire.ClassBasic, wire.ClassTx} {
		for id := class << 16; id.Number() < 1<<10; id++ {
			if name := id.String(); strings.Contains(name, ".") && !strings.HasSuffix(name, "-ok") {
				list = append(list, id)
			}
		}
	}
	return list
}

// amqpNoMessages are the methods that neither store, read, acknowledge nor move a message, and those that only the server sends.
func amqpNoMessages() (list []string) {
	for _, id := range []wire.MethodID{
		wire.IDExchangeDeclare, wire.IDExchangeDelete, wire.IDExchangeUnbind, wire.IDQueueUnbind, wire.IDBasicQos, wire.IDBasicCancel, wire.IDTxSelect,
		wire.IDTxRollback, wire.IDBasicReturn, wire.IDBasicDeliver, wire.IDBasicGetEmpty,
	} {
		list = append(list, amqpEntry(id))
	}
	return list
}

// amqpConn is an AMQP connection of a cell, which uses channel 1.
type amqpConn struct {
	*amqptest.Conn
	*cell
}

// dialAs connects with the encryption of a credential.
func dialAs(address string, as credential) (net.Conn, error) {
	raw, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	if as.encryption != nil {
		config := as.encryption.Clone()
		host, _, _ := net.SplitHostPort(address) // it was dialled
		config.ServerName = cmp.Or(config.ServerName, host)
		raw = tls.Client(raw, config)
	}
	return raw, nil
}

func (c *cell) dialAMQP(as credential) (*amqptest.Conn, error) {
	raw, err := dialAs(c.amqp, as)
	if err != nil {
		return nil, err
	}
	options := amqptest.Options{Mechanism: "EXTERNAL"}
	if as.keyID != "" {
		options = amqptest.Options{User: as.user, Secret: secret}
	}
	conn := amqptest.NewConn(raw)
	if err := conn.Open(options); err != nil {
		raw.Close()
		return nil, err
	}
	return conn, nil
}

// overAMQP calls f with a new connection.
func (c *cell) overAMQP(as credential, f func(amqpConn) error) error {
	conn, err := c.dialAMQP(as)
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(amqpConn{conn, c})
}

// ask sends methods, and waits for the answer to each. The answer of a method has the next number.
func (a amqpConn) ask(methods ...wire.Method) error {
	for _, m := range methods {
		if err := a.Send(1, m); err != nil {
			return err
		}
		if _, err := a.Next(1, m.ID()+1); err != nil {
			return err
		}
	}
	return nil
}

func (c *cell) askOverAMQP(as credential, methods ...wire.Method) error {
	return c.overAMQP(as, func(a amqpConn) error { return a.ask(methods...) })
}

// flush returns when the server has stored what the channel has sent, or has closed the channel.
func (a amqpConn) flush() error { return a.ask(&wire.ChannelFlow{Active: true}) }

func durable(queue string) *wire.QueueDeclare { return &wire.QueueDeclare{Queue: queue, Durable: true} }

func fanout(name string) *wire.ExchangeDeclare {
	return &wire.ExchangeDeclare{Exchange: name, Type: "fanout", Durable: true}
}

// asQueue makes a queue of the cell's topic and group.
func asQueue(c *cell) { c.must("", c.askOverAMQP(root, durable(c.name))) }

func queued(c *cell) {
	asQueue(c)
	plain(c)
}

func withExchange(c *cell) { c.must("", c.askOverAMQP(root, durable(c.name), fanout(c.name))) }

func (c *cell) queueBinding() wire.Method { return &wire.QueueBind{Queue: c.name, Exchange: c.name} }

func boundByRoot(c *cell) {
	withExchange(c)
	c.must("", c.askOverAMQP(root, c.queueBinding()))
}

// ready counts the messages that wait in the cell's queue.
func (c *cell) ready() (n uint32) {
	c.must("", c.overAMQP(root, func(a amqpConn) error {
		ok, err := amqptest.Call[*wire.QueueDeclareOK](a.Conn, 1, &wire.QueueDeclare{Queue: c.name, Passive: true})
		if err == nil {
			n = ok.MessageCount
		}
		return err
	}))
	return n
}

// hasQueue reports whether root finds a queue.
func (c *cell) hasQueue(name string) bool {
	err := c.askOverAMQP(root, &wire.QueueDeclare{Queue: name, Passive: true})
	if refused, ok := errors.AsType[*wire.Error](err); !ok || refused.Code != wire.NotFound {
		c.must("", err)
	}
	return err == nil
}

func (a amqpConn) write(exchange string) error {
	p, err := wire.Properties{}.With(wire.MessageID, wire.StringValue(a.name))
	if err != nil {
		return err
	}
	return a.Publish(1, &wire.BasicPublish{Exchange: exchange, RoutingKey: a.name, Mandatory: true}, a.withClaims(p), []byte(a.body()))
}

func (c *cell) withClaims(p wire.Properties) wire.Properties {
	for name, value := range c.claims() {
		p, _ = p.WithHeader(name, wire.StringValue(value)) // it is valid
	}
	return p
}

var errNotAccepted = errors.New("the message is not accepted")

func (a amqpConn) publishConfirmed(exchange string) error {
	if err := cmp.Or(a.ask(&wire.ConfirmSelect{}), a.write(exchange)); err != nil {
		return err
	}
	answer, err := a.Next(1, wire.IDBasicAck, wire.IDBasicNack, wire.IDBasicReturn)
	if err == nil && answer.Method.ID() != wire.IDBasicAck {
		err = fmt.Errorf("%w: %v", errNotAccepted, answer.Method.ID())
	}
	return err
}

func (a amqpConn) publishUnconfirmed() error { return cmp.Or(a.write(""), a.flush()) }

func (a amqpConn) publishInTransaction() error {
	return cmp.Or(a.ask(&wire.TxSelect{}), a.write(""), a.ask(&wire.TxCommit{}))
}

// explained adds a reason to a refusal that has no text: the one for which the user cannot publish to the topic without confirms.
func (c *cell) explained(err error) error {
	if !errors.Is(err, errNotAccepted) || !c.isGuarded() {
		return err
	}
	return errors.Join(err, c.overAMQP(c.as, amqpConn.publishUnconfirmed))
}

func (c *cell) publishOverAMQP(as credential, exchange string) error {
	if err := c.overAMQP(as, func(a amqpConn) error { return a.publishConfirmed(exchange) }); err != nil {
		return c.explained(err)
	}
	return c.withheld()
}

func amqpWay(id wire.MethodID, variant string, traits trait, needs right, prepare func(*cell), act func(*cell) error) *way {
	return &way{entry: amqpEntry(id), variant: variant, traits: traits | overAMQP, needs: needs, prepare: prepare, act: func(c *cell) (string, error) {
		if c.refusal != nil { // the user's part of the preparation
			return "", c.refusal
		}
		return "", act(c)
	}}
}

func byUser(f func(amqpConn) error) func(*cell) error {
	return func(c *cell) error { return c.overAMQP(c.as, f) }
}

func amqpStores() []*way {
	const routed = stores | routes | namesExchange
	byRoot := func(c *cell) error { return c.publishOverAMQP(root, c.name) }
	next := func(c *cell) string { return c.name + "-next" }
	return []*way{
		amqpWay(wire.IDBasicPublish, "with confirms", stores, publish, asQueue, func(c *cell) error { return c.publishOverAMQP(c.as, "") }),
		amqpWay(wire.IDBasicPublish, "without confirms", stores, publish, nothing, byUser(amqpConn.publishUnconfirmed)),
		amqpWay(wire.IDTxCommit, "", stores, publish, nothing, byUser(amqpConn.publishInTransaction)),
		amqpWay(wire.IDBasicPublish, "to an exchange", routed|publishes, publish, boundByRoot, func(c *cell) error { return c.publishOverAMQP(c.as, c.name) }),
		amqpWay(wire.IDBasicPublish, "", withholds|routes|namesExchange|publishes, publish, pausedByRoot, func(c *cell) error {
			return c.overAMQP(c.as, func(a amqpConn) error { return a.publishConfirmed(c.name) })
		}).with("to a paused binding", isWithheld),
		amqpWay(wire.IDQueueBind, "", routed|binds, transform, withExchange, func(c *cell) error {
			if err := c.askOverAMQP(c.as, c.queueBinding()); err != nil {
				return err
			}
			return byRoot(c)
		}),
		amqpWay(wire.IDQueueBind, "before the guard", routed, transform, func(c *cell) {
			withExchange(c)
			c.refusal = c.askOverAMQP(c.as, c.queueBinding())
		}, byRoot),
		amqpWay(wire.IDExchangeBind, "before the guard", routed|publishes, transform, func(c *cell) {
			boundByRoot(c)
			c.must("", c.askOverAMQP(root, fanout(next(c))))
			c.refusal = c.askOverAMQP(c.as, &wire.ExchangeBind{Source: next(c), Destination: c.name})
		}, func(c *cell) error { return c.publishOverAMQP(root, next(c)) }),
	}
}

// get returns the body of the next message of a queue, or "".
func (a amqpConn) get(queue string) (string, error) {
	if err := a.Send(1, &wire.BasicGet{Queue: queue}); err != nil {
		return "", err
	}
	m, err := a.Next(1, wire.IDBasicGetOK, wire.IDBasicGetEmpty)
	return string(m.Body), err
}

// consume returns the body of the first delivery. A limit only pauses a consumer, so one that is to get nothing cancels after some time.
func (a amqpConn) consume() (string, error) {
	if err := a.ask(&wire.BasicConsume{Queue: a.name, ConsumerTag: a.name}); err != nil {
		return "", err
	}
	if a.column.silent {
		defer time.AfterFunc(withdrawalTime, func() { _ = a.Send(1, &wire.BasicCancel{ConsumerTag: a.name}) }).Stop() // the read fails too
	}
	m, err := a.Next(1, wire.IDBasicDeliver, wire.IDBasicCancelOK)
	return string(m.Body), err
}

func amqpReads() []*way {
	read := func(id wire.MethodID, traits trait, f func(amqpConn) (string, error)) *way {
		return &way{entry: amqpEntry(id), traits: traits | delivers | namesGroup | overAMQP, needs: subscribe, prepare: queued, act: func(c *cell) (body string, _ error) {
			if c.column.waiting {
				asQueue(c)
			}
			err := c.overAMQP(c.as, func(a amqpConn) (err error) {
				body, err = f(a)
				return err
			})
			return body, err
		}}
	}
	return []*way{read(wire.IDBasicConsume, waits, amqpConn.consume), read(wire.IDBasicGet, 0, func(a amqpConn) (string, error) { return a.get(a.name) })}
}

// held leases the cell's message to its user. Only the connection that has a message can settle it.
func held(c *cell) {
	queued(c)
	if c.holder, c.refusal = c.dialAMQP(c.as); c.refusal != nil {
		return
	}
	c.t.Cleanup(func() { c.holder.Close() })
	_, c.refusal = amqpConn{c.holder, c}.get(c.name)
}

func amqpSettles() []*way {
	settle := func(m wire.Method, returns bool) *way {
		return amqpWay(m.ID(), "", settles|namesGroup, subscribe, held, func(c *cell) error {
			a, before := amqpConn{c.holder, c}, c.ready()
			err := cmp.Or(a.Send(1, m), a.flush())
			if err == nil && !returns {
				err = a.ask(&wire.ChannelClose{}) // which returns a message that is still unsettled
			}
			if after := c.ready(); err == nil && (after > before) != returns {
				err = fmt.Errorf("the queue had %d messages, and has %d", before, after)
			}
			return err
		})
	}
	return []*way{
		settle(&wire.BasicAck{DeliveryTag: 1}, false),
		settle(&wire.BasicNack{DeliveryTag: 1, Requeue: true}, true),
		settle(&wire.BasicRecover{Requeue: true}, true),
		settle(&wire.BasicRecoverAsync{Requeue: true}, true),
		amqpWay(wire.IDQueuePurge, "", settles|namesGroup, subscribe, queued, func(c *cell) error {
			return c.askOverAMQP(c.as, &wire.QueuePurge{Queue: c.name})
		}).with("", func(c *cell) bool { return c.ready() == 0 }),
	}
}

// deadLettering is a way in which root rejects a message of the side topic, whose queue the user has declared before the guard.
func deadLettering(variant string, traits trait, exchange func(*cell) string) *way {
	declare := func(c *cell) error {
		boundByRoot(c)
		m := durable(string(sideTopic(c)))
		m.Arguments, _ = wire.NewTable( // they are valid
			wire.Field{Name: "x-dead-letter-exchange", Value: wire.StringValue(exchange(c))},
			wire.Field{Name: "x-dead-letter-routing-key", Value: wire.StringValue(c.name)})
		return c.askOverAMQP(c.as, m)
	}
	return amqpWay(wire.IDBasicReject, variant, traits|stores|routes|ofQueue|waits|uncounted, deadLetter, func(c *cell) {
		if !c.column.waiting {
			c.refusal = declare(c)
		}
		c.must(bodyOf(c.send(root, string(sideTopic(c)))))
	}, func(c *cell) error {
		if c.column.waiting {
			if err := declare(c); err != nil {
				return err
			}
			close(c.began)
		}
		return c.explained(c.overAMQP(root, amqpConn.reject))
	})
}

// reject rejects the message of the side topic, and waits until it is in the cell's topic or among the dead letters of its group.
func (a amqpConn) reject() (refusal error) {
	side := string(sideTopic(a.cell))
	a.eventually("the message", func() bool { return a.must(a.get(side)) != "" })
	a.must("", a.Send(1, &wire.BasicReject{DeliveryTag: 1}))
	if a.column == rateLimit { // the dead letter waits for the limit
		<-time.After(withdrawalTime)
		return cmp.Or(a.broken, errNotAccepted)
	}
	a.eventually("the dead letter", func() bool {
		if a.find(message.DLQTopic(side)) {
			refusal = fmt.Errorf("%w: it is a dead letter of the group", errNotAccepted)
		} else {
			refusal = a.withheld()
		}
		return refusal != nil || a.lists("/topics/{topic}/messages", a.body())
	})
	return cmp.Or(a.broken, refusal)
}

func amqpDeclarations() []*way {
	fresh := func(c *cell) string { return c.name + "-new" }
	deleting := func(variant string, needs right, declarer func(*cell) credential) *way {
		declare := func(c *cell) {
			if c.askOverAMQP(declarer(c), durable(fresh(c))) != nil { // the guard is a rule of the user
				c.must("", c.askOverAMQP(root, durable(fresh(c))))
			}
		}
		return amqpWay(wire.IDQueueDelete, "", declares, needs, func(c *cell) {
			if c.column != drained { // a shard with topics of its own cannot be removed
				declare(c)
			}
		}, func(c *cell) error {
			if c.column == drained {
				declare(c)
			}
			return c.askOverAMQP(c.as, &wire.QueueDelete{Queue: fresh(c)})
		}).with(variant, func(c *cell) bool { return !c.hasQueue(fresh(c)) })
	}
	return []*way{
		amqpWay(wire.IDQueueDeclare, "", declares|creates, publish, nothing, func(c *cell) error {
			return c.askOverAMQP(c.as, durable(fresh(c)))
		}).with("of a new topic", func(c *cell) bool { return c.hasQueue(fresh(c)) }),
		amqpWay(wire.IDQueueDeclare, "", declares|namesGroup, subscribe, nothing, func(c *cell) error {
			return c.askOverAMQP(c.as, durable(c.name))
		}).with("of an existing topic", func(c *cell) bool { return c.hasQueue(c.name) }),
		deleting("by its declarer", subscribe, func(c *cell) credential { return c.as }),
		deleting("by an operator", remove, func(*cell) credential { return root }),
		amqpWay(wire.IDQueueDelete, "", declares|namesGroup, subscribeAndRemove, queued, func(c *cell) error {
			return c.askOverAMQP(c.as, &wire.QueueDelete{Queue: c.name})
		}).with("of an existing topic", func(c *cell) bool { return !c.hasQueue(c.name) }),
	}
}

// queueRoutes are an operator's ways to drop the messages of a queue.
func queueRoutes() []*way {
	fresh := func(c *cell) string { return c.name + "-new" }
	declare := func(c *cell) { c.must("", c.askOverAMQP(root, durable(fresh(c)))) }
	return []*way{
		route("POST /queues/{queue}/purge", moves|namesGroup, update, queued, nil).with("", func(c *cell) bool { return c.ready() == 0 }),
		route("DELETE /queues/{queue}", declares|namesGroup, updateAndRemove, queued, nil).with("of an existing topic", func(c *cell) bool { return !c.hasQueue(c.name) }),
		{
			entry: "HTTP DELETE /queues/{queue}", traits: declares, needs: remove, effect: func(c *cell) bool { return !c.hasQueue(fresh(c)) },
			prepare: func(c *cell) {
				if c.column != drained { // a shard with topics of its own cannot be removed
					declare(c)
				}
			},
			act: func(c *cell) (string, error) {
				if c.column == drained {
					declare(c)
				}
				return c.request(c.api(c.as), "DELETE", "/queues/"+fresh(c), nil)
			},
		},
	}
}

func amqpWays() []*way {
	return slices.Concat(queueRoutes(), amqpStores(), amqpReads(), amqpSettles(), amqpDeclarations(), []*way{
		deadLettering("to the default exchange", 0, func(*cell) string { return "" }),
		deadLettering("to an exchange", namesExchange|publishes, func(c *cell) string { return c.name }),
	})
}
