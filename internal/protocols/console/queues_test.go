package console_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// amqp sends methods on a new connection, which stays open, and waits for their answers.
func (b *browser) amqp(host string, methods ...wire.Method) *amqptest.Conn {
	c, err := amqptest.Dial(b.amqpAddr, amqptest.Options{Host: host})
	require.NoError(b, err)
	b.Cleanup(func() { c.Close() })
	for _, m := range methods {
		require.NoError(b, c.Send(1, m))
		_, err := c.Next(1, m.ID()+1)
		require.NoError(b, err)
	}
	return c
}

func stringArgument(t testing.TB, name, value string) wire.Table {
	table, err := wire.NewTable(wire.Field{Name: name, Value: wire.StringValue(value)})
	require.NoError(t, err)
	return table
}

// furnishQueues adds a plain queue, and one with markup wherever a client can write.
func (b *browser) furnishQueues() {
	b.amqp("/", &wire.QueueDeclare{Queue: "errands", Durable: true})
	arguments := stringArgument(b, "x-dead-letter-exchange", markup)
	b.amqp(markup, &wire.QueueDeclare{Queue: markup, Arguments: arguments}, &wire.ExchangeDeclare{Exchange: markup, Type: "direct"},
		&wire.QueueBind{Queue: markup, Exchange: markup, RoutingKey: markup}, &wire.BasicConsume{Queue: markup, ConsumerTag: markup})
}

func TestAQueueIsShownUnderItsDeclaredName(t *testing.T) {
	b := startWithKafka(t)
	require.Contains(t, b.get("queues").text(), "There are no queues yet")
	c := b.amqp("shop", &wire.QueueDeclare{Queue: "mail/out", Durable: true}, &wire.ExchangeDeclare{Exchange: "events", Type: "topic"},
		&wire.QueueBind{Queue: "mail/out", Exchange: "events", RoutingKey: "order.*"})
	for range 3 {
		require.NoError(t, c.Publish(1, &wire.BasicPublish{Exchange: "events", RoutingKey: "order.paid"}, wire.Properties{}, []byte("x")))
	}
	address := b.await("queues", `mail/out durable shop 3 0 0`).links("queues/shop")[0]
	require.Contains(t, b.get("queues?vhost=other").text(), "Nothing matches")
	group, topic := b.get(address).links("groups/")[0], b.get(address).links("topics/")[0]
	require.Contains(t, b.get(group).text(), "No consumer of this group is connected")

	b.amqp("shop", &wire.BasicQos{PrefetchCount: 2}, &wire.BasicConsume{Queue: "mail/out", ConsumerTag: "mailer"})
	require.Regexp(t, `mailer 127.0.0.1:\d+ .* 2 0 Active.* events vhost shop .*order\.\*`, b.await(address, "Ready messages 1 Unacknowledged 2 Consumers 1").text())
	for _, page := range []string{group, topic} {
		require.Contains(t, b.get(page).text(), "the AMQP queue mail/out in the virtual host shop")
		require.Equal(t, []string{address}, b.get(page).links("queues/"))
	}
	withMember := b.await(group, "Members 1 ")
	require.NotContains(t, withMember.text(), "No consumer")
	require.Equal(t, []string{address}, b.get(withMember.links("id=")[0]).links("queues/"))
	b.amqp("shop", &wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: stringArgument(t, "x-delayed-type", "headers")},
		&wire.QueueBind{Queue: "mail/out", Exchange: "later"})
	drawn := b.get("routing").text()
	for _, box := range []string{`events topic · vhost shop`, `later headers, delayed `, `order\.\*: declared-\w+ order\.\* `} {
		require.Regexp(t, box, drawn)
	}

	require.Contains(t, b.post(address+"/purge", "confirm", "mail").text(), "is not mail/out")
	require.Contains(t, b.act(address+"/purge", "confirm", "mail/out").text(), "Ready messages 0 Unacknowledged 2")
	require.Contains(t, b.act(address+"/delete", "confirm", "mail/out").text(), "There are no queues yet")
	require.Equal(t, http.StatusNotFound, b.get(address).status)
	require.Regexp(t, "Delete queue.*Purge", b.get("changes").text())
}
