package cluster_test

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
)

// requireWaiting looks at the stored messages that wait: in queues, as dead letters, and for a paused binding. It then uses the queues and
// the binding. flags are those of commands.
func (n *node) requireWaiting(flags ...string) {
	line := func(text string) []string { return append(strings.Fields(text), flags...) }
	n.awaitAnswer("retention.", line("topic show limited")...)
	n.awaitAnswer(`"x-dead-letter-exchange": "refusals"`, line("queue show mail --output=json")...)
	eventually(n.t, func() error {
		out, err := n.ask(line("dead-letter list --group failing")...)
		return errors.Join(err, errorUnless(strings.Count(out, "MAX_ATTEMPTS") == 2, "the dead letters are "+out))
	})
	require.Empty(n.t, n.read("copied"))
	n.runOwn("", line("route resume waiting")...)
	n.awaitMessages("copied", 2)
	require.Equal(n.t, []string{"waiting", "waiting"}, slices.Collect(maps.Values(n.read("copied"))))

	require.NotContains(n.t, n.must(line("queue list")...), "gone")
	c := n.dialAMQP()
	defer c.Close()
	_, err := amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: "gone", Durable: true})
	require.NoError(n.t, err)
	require.NoError(n.t, c.Send(1, &wire.ConfirmSelect{NoWait: true}))
	require.NoError(n.t, c.Publish(1, &wire.BasicPublish{Exchange: "news", RoutingKey: "user.deleted"}, wire.Properties{}, []byte("mail 3")))
	confirmed, err := c.Next(1, wire.IDBasicAck, wire.IDBasicNack)
	require.NoError(n.t, err)
	require.Equal(n.t, wire.IDBasicAck, confirmed.Method.ID())

	n.rejectNext(c, "mail", "mail 1", "mail 2", "mail 3")
	n.rejectNext(c, "rejected", "mail 0", "mail 1", "mail 2", "mail 3")
	gone, err := amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: "gone", Passive: true})
	require.NoError(n.t, err)
	require.Zero(n.t, gone.MessageCount, "a deleted queue's messages or its binding are back")
}

// rejectNext requires the next bodies of a queue, in any order, and rejects them.
func (n *node) rejectNext(c *amqptest.Conn, queue string, want ...string) {
	var got []string
	eventually(n.t, func() error {
		require.NoError(n.t, c.Send(1, &wire.BasicGet{Queue: queue}))
		m, err := c.Next(1, wire.IDBasicGetOK, wire.IDBasicGetEmpty)
		require.NoError(n.t, err)
		if delivery, ok := m.Method.(*wire.BasicGetOK); ok {
			got = append(got, string(m.Body))
			require.NoError(n.t, c.Send(1, &wire.BasicReject{DeliveryTag: delivery.DeliveryTag}))
		}
		return errorUnless(len(got) == len(want), queue+" has only "+strings.Join(got, ", "))
	})
	require.ElementsMatch(n.t, want, got)
}
