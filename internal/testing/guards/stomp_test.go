package guards

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/stomptest"
)

func stompEntry(command string) string { return "STOMP " + command }

// stompNoMessages are the commands that neither store, read, acknowledge nor move a message.
var stompNoMessages = []string{
	stompEntry(frame.Connect), stompEntry(frame.Stomp), stompEntry(frame.Unsubscribe), stompEntry(frame.Begin), stompEntry(frame.Abort), stompEntry(frame.Disconnect),
}

// stompConn is a STOMP connection of a cell.
type stompConn struct {
	*stomptest.Conn
	*cell
}

// dialSTOMP returns a connection that ends with the test.
func (c *cell) dialSTOMP(as credential) (stompConn, error) {
	raw, err := dialAs(c.stomp, as)
	if err != nil {
		return stompConn{}, err
	}
	c.t.Cleanup(func() { raw.Close() })
	var headers []string
	if as.keyID != "" {
		headers = []string{"login", as.user, "passcode", secret}
	}
	s := stompConn{stomptest.NewConn(raw), c}
	_, err = s.Connect(headers...)
	return s, err
}

// stompAct returns an act that calls f with a new connection of the cell's user.
func stompAct(f func(stompConn) (string, error)) func(*cell) (string, error) {
	return func(c *cell) (string, error) {
		s, err := c.dialSTOMP(c.as)
		if err != nil {
			return "", err
		}
		defer s.Close()
		return f(s)
	}
}

func (s stompConn) store(to string, headers ...string) error {
	for name, value := range s.claims() {
		headers = append(headers, name, value)
	}
	return s.Call(frame.Send, s.body(), append(headers, "destination", to, "amqp-message-id", s.name)...)
}

func (s stompConn) subscribeTo(source string, headers ...string) error {
	return s.Call(frame.Subscribe, "", append(headers, "id", "1", "destination", source, "ack", "client")...)
}

// consume returns the body of the first message. A limit only pauses a subscription, so one that is to get nothing leaves after some time.
func (s stompConn) consume() (string, error) {
	if err := s.subscribeTo("/queue/" + s.name); err != nil {
		return "", err
	}
	pauses := s.column.silent
	if pauses {
		defer time.AfterFunc(withdrawalTime, func() { s.Close() }).Stop()
	}
	m, err := s.Next(frame.Message)
	if _, isRefusal := errors.AsType[stomptest.Refusal](err); err != nil && (isRefusal || !pauses) {
		return "", err
	} else if err != nil {
		return "", nil
	}
	return string(m.Body), nil
}

func stompWay(command, variant string, traits trait, needs right, prepare func(*cell), act func(*cell) (string, error)) *way {
	return &way{entry: stompEntry(command), variant: variant, traits: traits | overSTOMP, needs: needs, prepare: prepare, act: act}
}

func stompStores() []*way {
	const routed = stores | routes | namesExchange
	fresh := func(c *cell) string { return c.name + "-new" }
	return []*way{
		stompWay(frame.Send, "", stores, publish, asQueue, stompAct(func(s stompConn) (string, error) { return "", s.store("/queue/" + s.name) })),
		stompWay(frame.Send, "to an exchange", routed|publishes, publish, boundByRoot, stompAct(func(s stompConn) (string, error) {
			return "", cmp.Or(s.store("/exchange/"+s.name), s.withheld())
		})),
		stompWay(frame.Send, "", withholds|routes|namesExchange|publishes, publish, pausedByRoot, stompAct(func(s stompConn) (string, error) {
			return "", s.store("/exchange/" + s.name)
		})).with("to a paused binding", isWithheld),
		stompWay(frame.Commit, "", stores, publish, nothing, stompAct(func(s stompConn) (string, error) {
			in := []string{"transaction", "1"}
			return "", cmp.Or(s.Call(frame.Begin, "", in...), s.store("/amq/queue/"+s.name, in...), s.Call(frame.Commit, "", in...))
		})),
		stompWay(frame.Subscribe, "to an exchange", routed|binds|namesGroup, transform, withExchange, stompAct(func(s stompConn) (string, error) {
			if err := s.subscribeTo("/exchange/"+s.name, "x-queue-name", s.name, "durable", "true", "exclusive", "false", "auto-delete", "false"); err != nil {
				return "", err
			}
			return "", s.publishOverAMQP(root, s.name)
		})),
		stompWay(frame.Send, "", declares|creates, publish, nothing, stompAct(func(s stompConn) (string, error) {
			return "", s.store("/queue/" + fresh(s.cell))
		})).with("to a new queue", func(c *cell) bool { return c.hasQueue(fresh(c)) }),
	}
}

// stompSettles is a way in which the user, who has got the cell's message before the guard, settles it.
func stompSettles(command string, returns bool) *way {
	hold := func(c *cell) {
		queued(c)
		s, err := c.dialSTOMP(c.as)
		if err == nil {
			err = s.subscribeTo("/queue/" + c.name)
		}
		var m *frame.Frame
		if err == nil {
			m, err = s.Next(frame.Message)
		}
		if err == nil {
			c.handle, _ = m.Get("ack")
			err = s.Call(frame.Unsubscribe, "", "id", "1")
		}
		c.subscriber, c.refusal = s.Conn, err
	}
	return stompWay(command, "", settles|namesGroup, subscribe, hold, func(c *cell) (string, error) {
		if c.refusal != nil {
			return "", c.refusal
		}
		before := c.ready()
		err := c.subscriber.Call(command, "", "id", c.handle)
		if err == nil && !returns {
			err = c.subscriber.Call(frame.Disconnect, "") // which returns a message that is still unsettled
		}
		if after := c.ready(); err == nil && (after > before) != returns {
			err = fmt.Errorf("the queue had %d messages, and has %d", before, after)
		}
		return "", err
	})
}

func stompWays() []*way {
	return append(stompStores(), stompSettles(frame.Ack, false), stompSettles(frame.Nack, true),
		stompWay(frame.Subscribe, "", waits|delivers|namesGroup, subscribe, queued, func(c *cell) (string, error) {
			if c.column.waiting {
				asQueue(c)
			}
			return stompAct(stompConn.consume)(c)
		}))
}
