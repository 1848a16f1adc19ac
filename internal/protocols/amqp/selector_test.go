package amqp_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

const (
	priceAbove5 = `{'>',{'ident',<<"price">>},5}.`
	priceIsText = `{'=',{'ident',<<"price">>},<<"10">>}.`
)

// subscribe declares what RabbitMQ's JMS client does for a subscription with a selector.
func (c conn) subscribe(queue, topic, selector string) {
	c.t.Helper()
	c.declare(queue)
	call[*wire.ExchangeDeclareOK](c, &wire.ExchangeDeclare{Exchange: "selectors", Type: "x-jms-topic", AutoDelete: true, Arguments: fields("rjms_version", "3.7.0")})
	call[*wire.ExchangeBindOK](c, &wire.ExchangeBind{Destination: "selectors", Source: "amq.topic", RoutingKey: topic})
	c.bind(queue, "selectors", topic, "rjms_erlang_selector", selector, "rjms_version", "3.7.0")
}

func TestSelectorsCompareTypedHeaders(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.subscribe("number", "prices", priceAbove5)
	c.subscribe("text", "prices", priceIsText)
	c.subscribe("absent", "prices", `{'is_null',{'ident',<<"price">>}}.`)
	for _, m := range []struct {
		body  string
		price any
	}{
		{"int", 10}, {"low", 5}, {"text", "10"}, {"byte", wire.Int8Value(6)}, {"double", wire.Float64Value(5.5)}, {"decimal", wire.DecimalValue(1, 51)},
		{"bool", wire.BoolValue(true)}, {"void", wire.VoidValue()},
	} {
		c.publishWith("amq.topic", "prices", m.body, headers("price", m.price))
	}
	c.publish("amq.topic", "prices", "none")
	c.publishWith("amq.topic", "other", "other", headers("price", 10))
	require.Equal(t, "int byte double decimal", c.drain("number"))
	require.Equal(t, "text", c.drain("text"))
	require.Equal(t, "void none", c.drain("absent"))

	// A message of another protocol has texts.
	message := map[string]any{"tag": "prices", "body": "http", "properties": map[string]string{"price": "10"}}
	require.NoError(t, r.api(http.MethodPost, "/exchanges/amq.topic/publish", map[string]any{"messages": []any{message}}, nil))
	require.Equal(t, "http", c.drain("text"))
	require.Empty(t, c.drain("number"))

	// The types survive as a dead letter, and on the way through a topic.
	c.declare("expiring", "x-message-ttl", 0, "x-dead-letter-exchange", "amq.topic", "x-dead-letter-routing-key", "prices")
	c.declare("source")
	require.NoError(t, r.api(http.MethodPost, "/bindings", routing.BindRequest{Definition: graph.Definition{From: "source", To: "exchange:selectors"}}, nil))
	c.consume("number", 0)
	for _, queue := range []string{"expiring", "source"} {
		c.publishWith("", queue, "text", headers("price", "10"))
		c.publishWith("", queue, queue, headers("price", 10))
		c.expect(queue)
	}
}

func TestSelectorExchanges(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.subscribe("q", "prices", priceAbove5)
	bind := func(arguments ...any) string {
		return c.refused(wire.PreconditionFailed, &wire.QueueBind{Queue: "q", Exchange: "selectors", Arguments: fields(arguments...)}).Text
	}
	require.Contains(t, bind(), "rjms_erlang_selector")
	require.Contains(t, bind("rjms_erlang_selector", 1), "rjms_erlang_selector")
	require.Contains(t, bind("rjms_erlang_selector", ""), "needs a selector")
	require.Contains(t, bind("rjms_erlang_selector", "price > 5"), "the selector is wrong: character 1")
	require.Contains(t, bind("rjms_erlang_selector", strings.Replace(priceIsText, "10", strings.Repeat("1", 9000), 1)), "the limit is 8192")
	require.Contains(t, c.refused(wire.PreconditionFailed, &wire.ExchangeDeclare{Exchange: "selectors", Type: "topic"}).Text, "current is 'x-jms-topic'")
	c.refused(wire.PreconditionFailed, &wire.ExchangeDeclare{Exchange: "other", Type: "selector"})

	var listed struct{ Items []routing.Binding }
	require.NoError(t, r.api(http.MethodGet, "/bindings?of=q", nil, &listed))
	require.Len(t, listed.Items, 1)
	require.Equal(t, "selector: price > 5", listed.Items[0].Filter.String())

	call[*wire.QueueDeleteOK](c, &wire.QueueDelete{Queue: "q"})
	c.refused(wire.NotFound, &wire.ExchangeDeclare{Exchange: "selectors", Passive: true})
	call[*wire.ExchangeDeclareOK](c, &wire.ExchangeDeclare{Exchange: "amq.topic", Passive: true})
}
