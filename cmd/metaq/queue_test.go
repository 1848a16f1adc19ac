package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// amqp sends methods on a new connection, which stays open, and waits for their answers.
func (l *live) amqp(host string, methods ...wire.Method) *amqptest.Conn {
	address, _ := awaitReady(l.t, filepath.Join(l.data, "..", "ready"), nil)["amqp"].(string)
	c, err := amqptest.Dial(address, amqptest.Options{Host: host})
	require.NoError(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	for _, m := range methods {
		require.NoError(l.t, c.Send(1, m))
		_, err := c.Next(1, m.ID()+1)
		require.NoError(l.t, err)
	}
	return c
}

func TestQueueCommands(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	require.JSONEq(t, "[]", l.ok("queue list --output json"))
	arguments, err := wire.NewTable(wire.Field{Name: "x-max-length", Value: wire.Int32Value(9)}, wire.Field{Name: "x-dead-letter-exchange", Value: wire.StringValue("")})
	require.NoError(t, err)
	l.amqp("/", &wire.QueueDeclare{Queue: "..", Exclusive: true})
	l.amqp("shop", &wire.QueueDeclare{Queue: "mail/out", Durable: true, Arguments: arguments}, &wire.ExchangeDeclare{Exchange: "events", Type: "topic"},
		&wire.QueueBind{Queue: "mail/out", Exchange: "events", RoutingKey: "order.*"})
	l.ok("message send --topic shop%%mail%2Fout --body x --count 5")
	c := l.amqp("shop", &wire.BasicQos{PrefetchCount: 2}, &wire.BasicConsume{Queue: "mail/out", ConsumerTag: "mailer"})
	for range 2 {
		_, err := c.Next(1, wire.IDBasicDeliver)
		require.NoError(t, err)
	}

	require.Regexp(t, `shop +mail/out +3 +2 +1 +durable x-dead-letter-exchange='' x-max-length=9\n/ +\.\. +0 +0 +0 +exclusive\n`, l.ok("queue list"))
	for _, filter := range []string{"--vhost shop", "--contains MAIL/"} {
		var list []queues.Summary
		l.json("queue list "+filter, &list)
		require.Len(t, list, 1, filter)
		require.Equal(t, "shop%%mail%2Fout", list[0].Topic)
	}
	require.Regexp(t, `Ready +3\nUnacknowledged +2\nBindings +exchange events \[.*order\.\*.*\] \(declared-\w+, active\)\nConsumers +mailer \(\w+ from 127.0.0.1:\d+, prefetch 2\)`,
		l.ok("queue show mail/out --vhost shop"))
	require.Regexp(t, `shop%%events +topic +1 +- +events in vhost shop`, l.ok("route exchange list"))
	require.Contains(t, l.ok("route graph"), "exchange:shop%%events (topic, events in vhost shop)")

	testcluster.Until(t, func() error {
		if members := l.ok("group members shop%%mail%2Fout"); !strings.Contains(members, "(AMQP)") {
			return errors.New(members)
		}
		return nil
	})
	l.says(exitFailed, "uses AMQP, and answers no questions", "group running shop%%mail%2Fout")

	l.says(exitFailed, "no queue 'mail/out' in vhost '/'", "queue show mail/out")
	l.says(exitUsage, "--yes", "queue purge mail/out --vhost shop")
	l.says(exitDone, "dropped 3 messages of queue mail/out in virtual host shop", "queue purge mail/out --vhost shop --yes")
	l.says(exitFailed, "0 ready, 2 unacknowledged", "queue delete mail/out --vhost shop --if-empty --yes")
	l.says(exitFailed, "in use", "queue delete mail/out --vhost shop --if-unused --yes")
	l.ok("queue delete mail/out --vhost shop --yes")
	l.ok("queue delete .. --if-empty --if-unused --yes")
	require.JSONEq(t, "[]", l.ok("queue list --output json"))
	require.JSONEq(t, "[]", l.ok("route list --output json"))
	require.Regexp(t, `(?s)delete queue.*purge`, l.ok("audit"))
}

func TestRoutesShowSelectorsAndDelays(t *testing.T) {
	t.Parallel()
	l := startLive(t)
	argument := func(name, value string) wire.Table {
		table, err := wire.NewTable(wire.Field{Name: name, Value: wire.StringValue(value)})
		require.NoError(t, err)
		return table
	}
	l.amqp("/", &wire.QueueDeclare{Queue: "mail", Durable: true}, &wire.ExchangeDeclare{Exchange: "selectors", Type: "x-jms-topic"},
		&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: argument("x-delayed-type", "direct")},
		&wire.QueueBind{Queue: "mail", Exchange: "later", RoutingKey: "remind"},
		&wire.QueueBind{Queue: "mail", Exchange: "selectors", Arguments: argument("rjms_erlang_selector", `{'>',{'ident',<<"total">>},100}.`)})

	require.Regexp(t, `later +direct, delayed +1 .*\nselectors +selector +1 `, l.ok("route exchange list"))
	require.Contains(t, l.ok("route graph"), "exchange:later (direct, delayed)")
	for _, command := range []string{"route list", "route graph", "queue show mail"} {
		require.Contains(t, l.ok(command), "selector: total > 100", command)
	}
}
