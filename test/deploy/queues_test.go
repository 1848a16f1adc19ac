//go:build deploy

package deploy

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/stomptest"
)

// requireQueues sends by STOMP and receives by AMQP, at the ports that each node publishes on the host.
func requireQueues(t *testing.T, nodes int) {
	for i := range nodes {
		raw, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", 61613+i))
		require.NoError(t, err)
		defer raw.Close()
		sender := stomptest.NewConn(raw)
		_, err = sender.Connect()
		require.NoError(t, err)
		require.NoError(t, sender.Call(frame.Send, "hello", "destination", "/queue/tasks"))

		receiver, err := amqptest.Dial(fmt.Sprint("127.0.0.1:", 5672+i), amqptest.Options{})
		require.NoError(t, err)
		defer receiver.Close()
		require.NoError(t, receiver.Send(1, &wire.BasicGet{Queue: "tasks", NoAck: true}))
		_, m, err := amqptest.Await[*wire.BasicGetOK](receiver, 1)
		require.NoError(t, err)
		require.Equal(t, "hello", string(m.Body))
	}
}
