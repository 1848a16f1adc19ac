package cluster_test

import (
	"errors"
	"net/http"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
)

// The checksum of the queue's name puts it on stateShard.
const declaredQueue, declaredExchange = "tasks", "dispatch"

func (n *node) withAMQP() *node {
	n.server.Args = append(n.server.Args, "--set=amqp-port=0")
	return n
}

// queueKind has a declared queue with a binding, a requeued message, and one that waits behind it.
func queueKind() stateKind {
	return stateKind{
		topic: declaredQueue, blocks: "topic tasks is on no shard that stays",
		prepare: func(n *node) {
			n.do(http.MethodDelete, "/topics/"+declaredQueue, nil, nil) // else the queue would adopt it
			n.mustCallAMQP(&wire.QueueDeclare{Queue: declaredQueue, Durable: true}, wire.IDQueueDeclareOK)
			n.mustCallAMQP(&wire.ExchangeDeclare{Exchange: declaredExchange, Type: "fanout", Durable: true}, wire.IDExchangeDeclareOK)
			n.mustCallAMQP(&wire.QueueBind{Queue: declaredQueue, Exchange: declaredExchange}, wire.IDQueueBindOK)
			n.publishTask("requeued")
			require.False(n.t, n.requeueFirstTask())
		},
		plant: func(n *node) { n.publishTask("waiting") },
		has: func(n *node) bool {
			if n.countTasks() != 2 {
				return false
			}
			require.True(n.t, n.requeueFirstTask(), "the message is not marked as redelivered")
			var bindings manage.Page[routing.Binding]
			n.do(http.MethodGet, "/bindings", nil, &bindings)
			return slices.ContainsFunc(bindings.Items, func(b routing.Binding) bool { return b.To == declaredQueue })
		},
		finish: func(n *node) { n.mustCallAMQP(&wire.QueueDelete{Queue: declaredQueue}, wire.IDQueueDeleteOK) },
	}
}

func (n *node) dialAMQP() (c *amqptest.Conn) {
	eventually(n.t, func() error {
		ready, err := localcluster.ReadReady(n.server.ReadyFile())
		if err == nil {
			c, err = amqptest.Dial(ready.Addresses["amqp"], amqptest.Options{})
		}
		return err
	})
	return c
}

func (n *node) mustCallAMQP(m wire.Method, answer wire.MethodID) {
	c := n.dialAMQP()
	defer c.Close()
	require.NoError(n.t, c.Send(1, m))
	_, err := c.Next(1, answer)
	require.NoError(n.t, err)
}

func (n *node) publishTask(body string) {
	c := n.dialAMQP()
	defer c.Close()
	require.NoError(n.t, c.Send(1, &wire.ConfirmSelect{NoWait: true}))
	require.NoError(n.t, c.Publish(1, &wire.BasicPublish{Exchange: declaredExchange}, wire.Properties{}, []byte(body)))
	m, err := c.Next(1, wire.IDBasicAck, wire.IDBasicNack)
	require.NoError(n.t, err)
	require.Equal(n.t, wire.IDBasicAck, m.Method.ID())
}

// countTasks waits for the queue's shard. A missing queue has no messages.
func (n *node) countTasks() (count int) {
	eventually(n.t, func() error {
		c := n.dialAMQP()
		defer c.Close()
		ok, err := amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: declaredQueue, Passive: true})
		if err == nil {
			count = int(ok.MessageCount)
		}
		if e, is := errors.AsType[*wire.Error](err); is && e.Code == wire.NotFound {
			return nil
		}
		return err
	})
	return count
}

func (n *node) requeueFirstTask() (redelivered bool) {
	c := n.dialAMQP()
	defer c.Close()
	require.NoError(n.t, c.Send(1, &wire.BasicGet{Queue: declaredQueue}))
	m, err := c.Next(1, wire.IDBasicGetOK, wire.IDBasicGetEmpty)
	require.NoError(n.t, err)
	require.Equal(n.t, "requeued", string(m.Body))
	_, err = amqptest.Call[*wire.ChannelCloseOK](c, 1, &wire.ChannelClose{}) // it is answered when the message is back
	require.NoError(n.t, err)
	got, _ := m.Method.(*wire.BasicGetOK)
	return got.Redelivered
}
