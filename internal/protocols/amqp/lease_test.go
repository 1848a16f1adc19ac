package amqp_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

func TestAnAcknowledgementAfterTheEndOfItsLeaseClosesTheChannel(t *testing.T) {
	r := newRig(t, 1, nil)
	slow, other := r.dial(0), r.dial(0)
	slow.declare("tasks")
	slow.publish("", "tasks", "a")
	first, _ := slow.get("tasks", false)
	other.consume("tasks", 1)
	r.ahead.Store(int64(2 * gateway.DefaultLease))
	other.expect("a'")

	slow.send(&wire.BasicAck{DeliveryTag: first.DeliveryTag})
	e := slow.refused(wire.PreconditionFailed, &wire.QueueDeclare{Queue: "tasks", Passive: true})
	require.Contains(t, e.Text, "its lease has ended")
	other.close()
	require.Equal(t, "a'", r.dial(0).drain("tasks"))
}

func TestAMessageThatReturnsToAHeldGroupIsRedelivered(t *testing.T) {
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("tasks")
	c.publish("", "tasks", "a")
	c.get("tasks", false)
	require.NoError(t, r.api(http.MethodPost, "/groups/tasks/breaker/open", nil, nil))
	c.close()
	require.NoError(t, r.api(http.MethodPost, "/groups/tasks/breaker/close", nil, nil))
	require.Equal(t, "a'", r.dial(0).drain("tasks"))
}
