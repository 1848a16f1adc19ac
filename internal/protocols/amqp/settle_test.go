package amqp_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

func TestAMessageThatIsRequeuedAtOnceComesOnceForEachRequeue(t *testing.T) {
	const requeues = 200 // several fit into a millisecond
	c := newRig(t, 1, nil).dial(0)
	c.declare("q", "x-delivery-limit", 10*requeues)
	c.consume("q", 0)
	c.publish("", "q", "a")
	d, m := c.expect("a")
	for i := range int64(requeues) {
		c.send(&wire.BasicReject{DeliveryTag: d.DeliveryTag, Requeue: true})
		d, m = c.expect("a'")
		require.Equal(t, wire.Int64Value(i+1), m.Properties.Headers().Get("x-delivery-count"))
	}
	c.send(&wire.BasicAck{DeliveryTag: d.DeliveryTag})
	c.publish("", "q", "b")
	c.expect("b")
}

func TestADeadLetterReachesAQueueWithPriorities(t *testing.T) {
	c := newRig(t, 1, nil).dial(0)
	c.declare("dead", "x-max-priority", 2)
	c.declare("q", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	c.publish("", "q", "low")
	c.publishWith("", "q", "high", property(wire.Priority, wire.Uint8Value(2)))
	for range 2 {
		ok, _ := c.get("q", false)
		c.send(&wire.BasicReject{DeliveryTag: ok.DeliveryTag})
	}
	require.Equal(t, "high low", c.drain("dead"))
}

func TestALowerPriorityGetsMessagesIfAnEarlierConsumerHasNoCredit(t *testing.T) {
	r := newRig(t, 1, nil)
	high, low := r.dial(0), r.dial(0)
	high.declare("q")
	high.consume("q", 1)
	high.publish("", "q", "a b")
	high.expect("a")
	call[*wire.BasicConsumeOK](low, &wire.BasicConsume{Queue: "q", Arguments: fields("x-priority", -1)})
	low.expect("b")
}
