package amqp_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

const anHour = 3_600_000 // ms

func (c conn) delayedExchange(name, kind string) {
	c.t.Helper()
	c.exchange(name, "x-delayed-message", "x-delayed-type", kind)
}

func (c conn) awaitReady(queue string, n uint32) {
	c.t.Helper()
	testcluster.Until(c.t, func() error {
		if got := c.status(queue).MessageCount; got != n {
			return fmt.Errorf("queue %s has %d messages", queue, got)
		}
		return nil
	})
}

func TestADelayedExchangeRoutesAMessageWhenItIsDue(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.delayedExchange("later", "direct")
	c.declare("q")
	c.bind("q", "later", "k")

	c.publishWith("later", "k", "far", headers("x-delay", anHour))
	c.publish("later", "k", "none")
	for _, delay := range []any{0, -5, "soon", wire.BoolValue(true), wire.Float64Value(0.5)} {
		c.publishWith("later", "k", "now", headers("x-delay", delay))
	}
	require.Equal(t, "none now now now now now", c.drain("q"))

	c.consume("q", 0)
	for _, delay := range []any{50, "50", wire.Int64Value(50), wire.Float64Value(50.5)} {
		began := time.Now().Truncate(time.Millisecond)
		c.publishWith("later", "k", "due", headers("x-delay", delay, "n", wire.Int8Value(7)))
		d, m := c.expect("due")
		require.GreaterOrEqual(t, time.Since(began), 50*time.Millisecond)
		require.Equal(t, "later k", d.Exchange+" "+d.RoutingKey)
		require.Equal(t, fields("x-delay", -50, "n", wire.Int8Value(7)), m.Properties.Headers())
	}

	// The keys of BCC count, and no consumer sees them.
	bcc, err := wire.NewArray(wire.StringValue("k"))
	require.NoError(t, err)
	c.publishWith("later", "other", "blind", headers("x-delay", 1, "BCC", wire.ArrayValue(bcc)))
	_, m := c.expect("blind")
	require.Equal(t, fields("x-delay", -1), m.Properties.Headers())
	var stored any
	require.NoError(t, r.api(http.MethodGet, "/topics/q/messages", nil, &stored))
	require.Contains(t, fmt.Sprint(stored), "METAQ_WAITED")
	require.NotContains(t, fmt.Sprint(stored), "further_tags")

	// As in RabbitMQ, a mandatory message returns although it is kept.
	require.NoError(t, c.Publish(1, &wire.BasicPublish{Exchange: "later", RoutingKey: "k", Mandatory: true}, headers("x-delay", 1), []byte("mandatory")))
	returned, _ := await[*wire.BasicReturn](c)
	require.Equal(t, wire.NoRoute, returned.Code)
	c.expect("mandatory")
}

func TestTheWaysThroughADelayedExchange(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial(0)

	// The JMS client's way: a delayed headers exchange, a topic, and a selector. The second delayed exchange delays nothing.
	c.delayedExchange("later", "headers")
	c.delayedExchange("again", "fanout")
	c.subscribe("selected", "prices", priceAbove5)
	call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Source: "later", Destination: "again", Arguments: fields("list", wire.VoidValue())})
	call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Source: "again", Destination: "amq.topic"})
	for _, price := range []any{"10", 10} {
		c.publishWith("later", "prices", fmt.Sprintf("%T", price), headers("x-delay", 1, "price", price, "list", wire.TableValue(fields())))
	}
	c.awaitReady("selected", 1)
	require.Equal(t, "int", c.drain("selected"))

	// A binding and a dead letter lead into it, and priorities survive it.
	c.declare("ranked", "x-max-priority", 5)
	c.bind("ranked", "again", "")
	c.declare("expiring", "x-message-ttl", 0, "x-dead-letter-exchange", "again")
	call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Source: "amq.fanout", Destination: "again"})
	for _, delay := range []int{anHour, 1} {
		for _, priority := range []uint8{0, 9, 2} {
			p, err := headers("x-delay", delay).With(wire.Priority, wire.Uint8Value(priority))
			require.NoError(t, err)
			c.publishWith("amq.fanout", "", fmt.Sprint(priority), p)
		}
	}
	c.awaitReady("ranked", 3)
	require.Equal(t, "9 2 0", c.drain("ranked"))
	c.publishWith("", "expiring", "far", headers("x-delay", anHour))
	c.publishWith("", "expiring", "dead", headers("x-delay", 1))
	c.consume("ranked", 0)
	_, m := c.expect("dead")
	require.True(t, m.Properties.Headers().Has("x-death"))
	require.Equal(t, wire.Int32Value(-1), m.Properties.Headers().Get("x-delay"))
}

func TestATransactionMayHaveDelayedMessages(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial(0)
	c.delayedExchange("later", "fanout")
	c.declare("q")
	c.bind("q", "later", "")
	call[*wire.TxSelectOK](c, &wire.TxSelect{})
	c.publishWith("later", "", "dropped", headers("x-delay", 1))
	call[*wire.TxRollbackOK](c, &wire.TxRollback{})
	c.publish("later", "", "now")
	c.publishWith("later", "", "far", headers("x-delay", anHour))
	c.publishWith("later", "", "1 2", headers("x-delay", 1))
	call[*wire.TxCommitOK](c, &wire.TxCommit{})
	c.awaitReady("q", 3)
	require.Equal(t, "now 1 2", c.drain("q"))
}

func TestWrongUsesOfADelayedExchange(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"max-delay": "1h"})
	c := r.dial(0)
	declare := func(kind string, arguments ...any) string {
		return c.refused(wire.PreconditionFailed, &wire.ExchangeDeclare{Exchange: "later", Type: kind, Durable: true, Arguments: fields(arguments...)}).Text
	}
	require.Contains(t, declare("x-delayed-message"), "x-delayed-type")
	for _, inner := range []any{"x-delayed-message", "unknown", 1} {
		require.Contains(t, declare("x-delayed-message", "x-delayed-type", inner), "x-delayed-type")
	}
	c.delayedExchange("later", "topic")
	c.delayedExchange("later", "topic")
	require.Contains(t, declare("topic"), "current is 'x-delayed-message'")
	require.Contains(t, declare("x-delayed-message", "x-delayed-type", "direct"), "current is 'topic'")

	for _, delay := range []any{anHour + 1, wire.Float64Value(1e300)} {
		c.publishWith("later", "k", "x", headers("x-delay", delay))
		require.Contains(t, c.refused(wire.PreconditionFailed, nil).Text, "the limit is 3600000 ms (max-delay)")
	}
	one := map[string]any{"body": "x", "properties": map[string]string{"x-delay": "5"}}
	require.ErrorContains(t, r.api(http.MethodPost, "/exchanges/later/publish", map[string]any{"messages": []any{one}}, nil), "use delay_ms")
	require.ErrorContains(t, r.api(http.MethodPost, "/topics/"+admission.DelayedTopic+"/messages", one, nil), "the server's own")

	var e routing.Exchange
	require.NoError(t, r.api(http.MethodPatch, "/exchanges/later", routing.ExchangeChange{}, &e))
	require.Equal(t, "topic, delayed", e.Type.Describe(e.Delayed))
}

func TestDueMessagesDoNotHoldUpOthers(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.delayedExchange("later", "direct")
	for _, queue := range []string{"closed", "open"} {
		c.declare(queue)
		c.bind(queue, "later", queue)
	}
	paused := routing.BindRequest{Definition: graph.Definition{Name: "paused", From: "exchange:later", To: "open", Filter: graph.Filter{Key: "paused"}}, Paused: true}
	require.NoError(t, r.api(http.MethodPost, "/bindings", paused, nil))
	require.NoError(t, r.api(http.MethodPatch, "/topics/closed", map[string]any{"writable": false}, nil))
	for _, key := range []string{"closed", "paused", "open"} {
		c.publishWith("later", key, key, headers("x-delay", 1))
	}
	c.awaitReady("open", 1)
	require.Equal(t, "open", c.drain("open"))

	var b routing.Binding
	require.NoError(t, r.api(http.MethodGet, "/bindings/paused", nil, &b))
	var dead any
	require.NoError(t, r.api(http.MethodGet, "/topics/"+strings.ReplaceAll(message.DLQTopic(b.DeadLetterGroup), "%", "%25")+"/messages", nil, &dead))
	require.Contains(t, fmt.Sprint(dead), "binding paused is paused")

	require.NoError(t, r.api(http.MethodGet, "/bindings/"+graph.DueBinding.Name, nil, &b))
	require.Equal(t, routing.Waiting, b.State)
	require.Contains(t, b.Problem, "topic closed takes no messages")
	require.NoError(t, r.api(http.MethodPatch, "/topics/closed", map[string]any{"writable": true}, nil))
	c.awaitReady("closed", 1)
}

func TestDelayedMessagesArriveOnceThroughALostLeader(t *testing.T) {
	t.Parallel()
	const total, queues = 60, 4
	r := newRig(t, 3, map[string]string{"shards": "3"})
	lost := slices.IndexFunc(r.servers, func(s *server.Server) bool { return s.Broker().Leader().Here })
	require.GreaterOrEqual(t, lost, 0)
	c := r.dial((lost + 1) % 3)
	for i := range queues { // their names spread them over the shards
		c.delayedExchange(fmt.Sprint("later", i), "fanout")
		c.declare(fmt.Sprint("q", i))
	}
	call[*wire.ConfirmSelectOK](c, &wire.ConfirmSelect{})
	var want []string
	publish := func(i, delay int) {
		want = append(want, fmt.Sprint(i))
		c.publishWith(fmt.Sprint("later", i%queues), "", want[i], headers("x-delay", delay))
		await[*wire.BasicAck](c)
	}
	for i := range queues * queues {
		c.bind(fmt.Sprint("q", i/queues), fmt.Sprint("later", i%queues), "")
	}
	for i := range total { // some are due before the failure, some during the election, and some afterwards
		publish(i, 1+30*(total-1-i))
	}
	r.nodes.Isolate(r.nodes[lost])
	defer r.nodes.Heal(r.nodes[lost])
	for i := range queues {
		queue := fmt.Sprint("q", i)
		c.awaitReady(queue, total)
		require.ElementsMatch(t, want, strings.Fields(c.drain(queue)))
	}
}

func TestADelayedMessageSurvivesARestart(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.delayedExchange("later", "fanout")
	c.declare("q")
	c.bind("q", "later", "")
	c.publishWith("later", "", "before", headers("x-delay", 1))
	c.awaitReady("q", 1)
	c.publishWith("later", "", "after", headers("x-delay", 1000))
	c.status("q")
	r.restart(0)
	c = r.dial(0)
	c.awaitReady("q", 2)
	require.Equal(t, "before after", c.drain("q"))
}

func TestNoProtocolShowsTheKeysOfBCC(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.delayedExchange("later", "direct")
	c.declare("q", "x-dead-letter-exchange", "amq.direct")
	bcc, err := wire.NewArray(wire.StringValue("a-silent-partner"))
	require.NoError(t, err)
	c.publishWith("", "q", "now", headers("BCC", wire.ArrayValue(bcc)))
	c.publishWith("later", "q", "far", headers("x-delay", anHour, "BCC", wire.ArrayValue(bcc)))
	c.status("q")
	for topic, body := range map[string]string{"q": "now", "rmq_sys_wheel_timer": "far"} {
		var stored any
		require.NoError(t, r.api(http.MethodGet, "/topics/"+topic+"/messages", nil, &stored))
		require.Contains(t, fmt.Sprint(stored), "body:"+body)
		require.NotContains(t, fmt.Sprint(stored), "partner")
	}
}
