package torture

import (
	"context"
	"strconv"

	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/stomptest"
)

// STOMP 1.2, by single frames. Each connection goes to a random node.

const stompPort = "61613"

func init() {
	register(feature{name: "STOMP send", queues: true, produce: sendSTOMP})
	register(feature{name: "STOMP subscriber", queues: true, group: queueKind, consume: func(ctx context.Context, a *actor) error {
		return a.consumeQueue(ctx, subscribeSTOMP)
	}})
}

// connectSTOMP returns a connection on which a first step has succeeded.
func (a *actor) connectSTOMP(ctx context.Context, first func(*stomptest.Conn) error) (*stomptest.Conn, error) {
	raw, err := a.dialPort(ctx, stompPort)
	if err != nil {
		return nil, err
	}
	c := stomptest.NewConn(raw)
	return c, orClose(ctx, c, func() error {
		if _, err := c.Connect("host", "/", "login", a.user, "passcode", a.secret); err != nil {
			return err
		}
		return first(c)
	})
}

// sendSTOMP has a whole burst in flight on a new connection, and asks for receipts. It names the queue, because an exchange confirms a message
// without a route.
func sendSTOMP(a *actor) {
	ctx, cancel := a.call()
	defer cancel()
	c, err := a.connectSTOMP(ctx, func(*stomptest.Conn) error { return nil })
	if err != nil {
		a.log("%s cannot connect: %v", a.name, err)
		return
	}
	defer c.Close()
	burst := a.newPublications(func() bool { return false }, func(*message) {})
	a.attemptPublications(burst, "by STOMP", func(ctx context.Context, list []*message, results map[*message]result) error {
		return orClose(ctx, c, func() error {
			byReceipt := map[string]*message{}
			for _, m := range list {
				byReceipt[m.id()] = m
				if err := c.Send(frame.Send, string(m.body()), "destination", "/queue/"+m.topic.name, "receipt", m.id()); err != nil {
					return err
				}
			}
			for range list {
				receipt, err := c.Next(frame.Receipt)
				if err != nil {
					return err
				}
				id, _ := receipt.Get("receipt-id")
				results[byReceipt[id]] = result{outcome: succeeded}
			}
			return nil
		})
	})
}

// stompSubscription implements [subscription].
type stompSubscription struct {
	*stomptest.Conn
	actor *actor
}

func subscribeSTOMP(a *actor) (subscription, error) {
	ctx, cancel := a.call()
	defer cancel()
	c, err := a.connectSTOMP(ctx, func(c *stomptest.Conn) error {
		return c.Call(frame.Subscribe, "",
			"id", consumerTag, "destination", "/amq/queue/"+a.topic.name, "ack", "client-individual", "prefetch-count", strconv.Itoa(a.choosePrefetch()))
	})
	return stompSubscription{c, a}, err
}

func (s stompSubscription) next() (*offer, error) {
	f, err := s.Next(frame.Message)
	if err != nil {
		return nil, err
	}
	header := func(name string) string {
		value, _ := f.Get(name)
		return value
	}
	m := s.actor.identify(f.Body, header(paddingProperty))
	if m != nil && m.typed && (header("amqp-message-id") != m.origin().id() || header("int64") != strconv.Itoa(-m.origin().number) || header("text") != m.tag) {
		s.actor.fail("body", m, "%s has got %s with the headers %q", s.actor.name, m, f.Headers)
	}
	count, _ := strconv.Atoi(header(deliveryCount)) // a first delivery has none
	return &offer{message: m, redelivered: header("redelivered") == "true", count: count, settle: func(kind eventKind) error {
		if kind == acked {
			return s.Send(frame.Ack, "", "id", header("ack"))
		}
		return s.Send(frame.Nack, "", "id", header("ack"), "requeue", strconv.FormatBool(kind == released))
	}}, nil
}

// confirm uses an empty transaction.
func (s stompSubscription) confirm() error {
	if err := s.Send(frame.Begin, "", "transaction", "empty"); err != nil {
		return err
	}
	return s.Call(frame.Abort, "", "transaction", "empty")
}

func (s stompSubscription) cancel() error { return s.Send(frame.Disconnect, "") }
