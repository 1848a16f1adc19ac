package amqp_test

import (
	"bytes"
	"errors"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

func TestARefusedMessageRollsItsTransactionBack(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial(0)
	c.declare("in")
	c.declare("out")
	c.declare("closed")
	c.publish("", "in", "1")
	c.get("in", false)
	call[*wire.TxSelectOK](c, &wire.TxSelect{})
	c.publish("", "out", "2")
	c.publish("", "closed", "3")
	c.send(&wire.BasicAck{DeliveryTag: 1})
	c.status("in")
	require.NoError(t, r.api(http.MethodPatch, "/topics/closed", map[string]any{"writable": false}, nil))
	c.refused(wire.AccessRefused, &wire.TxCommit{})
	require.Equal(t, []string{"1'", ""}, []string{c.drain("in"), c.drain("out")})
}

// The transaction needs more memory than its client may have, and more than one entry of the log.
func TestALargeTransactionDoesNotWaitForItsOwnMemory(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"request-memory-bytes": "16MiB", "max-message-bytes": "1MiB"})
	c := r.dial(0)
	c.declare("q")
	call[*wire.TxSelectOK](c, &wire.TxSelect{})
	publish := func(n int) {
		for range n {
			require.NoError(t, c.Publish(1, &wire.BasicPublish{RoutingKey: "q"}, wire.Properties{}, bytes.Repeat([]byte{1}, 1_000_000)))
		}
	}
	publish(12)
	call[*wire.TxCommitOK](c, &wire.TxCommit{})
	publish(17)
	require.Contains(t, c.refused(wire.PreconditionFailed, nil).Text, "16 times max-message-bytes")
	require.EqualValues(t, 12, c.status("q").MessageCount)
}

func TestAFullDiskBlocksPublishersAndLosesNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"disk-max-use": "80", "disk-stop-use": "90"})
	publisher, consumer := r.dial(0), r.dial(0)
	publisher.declare("q")
	publisher.publish("", "q", "1")
	publisher.status("q")
	r.disk.Full.Store(true)
	testcluster.Until(t, func() error {
		if !r.servers[0].Broker().Refusing() {
			return errors.New("the server has not seen the full disk")
		}
		return nil
	})
	call[*wire.ConfirmSelectOK](publisher, &wire.ConfirmSelect{})
	publisher.publish("", "q", "2 3")
	blocked, _, err := amqptest.Await[*wire.ConnectionBlocked](publisher.Conn, 0)
	require.NoError(t, err)
	require.Contains(t, blocked.Reason, "disk-stop-use")
	require.Equal(t, "1", consumer.drain("q"))
	r.disk.Full.Store(false)
	_, _, err = amqptest.Await[*wire.ConnectionUnblocked](publisher.Conn, 0)
	require.NoError(t, err)
	for confirmed := uint64(0); confirmed < 2; {
		ack, _ := await[*wire.BasicAck](publisher)
		confirmed = ack.DeliveryTag
	}
	require.Equal(t, "2 3", consumer.drain("q"))
}

func TestATemporaryQueueGoesAlthoughItsOwnerLeavesWhileTheDiskTakesNoWrites(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, map[string]string{"durability": "sync"})
	var exhausted atomic.Bool
	r.nodes[0].Stop()
	r.disk.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if exhausted.Load() && op.Kind == errorfs.OpFileWriteAt {
			return syscall.ENOSPC
		}
		return nil
	}))
	r.restart(0)
	before := r.holdings()
	owner := r.dial(0)
	call[*wire.QueueDeclareOK](owner, &wire.QueueDeclare{Queue: "mine", Exclusive: true})
	period.Sleep(t.Context(), time.Second) // until the review that follows a declaration is over
	exhausted.Store(true)
	require.Error(t, r.api(http.MethodPost, "/topics", map[string]string{"name": "refused"}, nil))
	require.NoError(t, owner.Send(0, &wire.ConnectionClose{}))
	_, _, err := amqptest.Await[*wire.ConnectionCloseOK](owner.Conn, 0)
	require.NoError(t, err)
	period.Sleep(t.Context(), time.Second) // nothing shows that the deletion has failed
	exhausted.Store(false)
	r.awaitHoldings(before)
}
