package amqp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

func TestConsumersAndLimits(t *testing.T) {
	onOneAndThree(t, map[string]func(*testing.T, conn, conn){
		"single active consumer": singleActiveConsumer, "consumer priorities": consumerPriorities, "a hung consumer": hungConsumer,
		"lengths in bytes": lengthsInBytes, "rejected messages are kept": rejectedMessagesAreKept, "further keys of dead letters": furtherKeysOfDeadLetters,
		"a commit moves a message": commitMovesAMessage,
	})
}

func singleActiveConsumer(t *testing.T, a, b conn) {
	a.declare("q", "x-single-active-consumer", wire.BoolValue(true))
	a.refused(wire.AccessRefused, &wire.BasicConsume{Queue: "q", Exclusive: true})
	a.consume("q", 2)
	b.consume("q", 0)
	b.publish("", "q", "1 2 3 4")
	a.expect("1 2")
	require.Equal(t, &wire.QueueDeclareOK{Queue: "q", MessageCount: 2, ConsumerCount: 2}, b.status("q"))
	a.send(&wire.BasicAck{DeliveryTag: 1})
	a.expect("3")
	require.NoError(t, a.Close())
	b.expect("2' 3' 4")
}

func consumerPriorities(t *testing.T, a, b conn) {
	a.declare("q")
	a.consume("q", 0)
	call[*wire.BasicQosOK](b, &wire.BasicQos{PrefetchCount: 2})
	call[*wire.BasicConsumeOK](b, &wire.BasicConsume{Queue: "q", ConsumerTag: "first", Arguments: fields("x-priority", 5)})
	a.publish("", "q", "1 2 3")
	b.expect("1 2")
	a.expect("3")
	call[*wire.BasicCancelOK](b, &wire.BasicCancel{ConsumerTag: "first"})
	call[*wire.BasicConsumeOK](b, &wire.BasicConsume{Queue: "q", Arguments: fields("x-priority", -1)})
	a.publish("", "q", "4")
	a.expect("4")
	a.close()
	b.expect("3' 4'")
	require.EqualValues(t, 1, b.status("q").ConsumerCount)
}

func hungConsumer(t *testing.T, a, b conn) {
	a.declare("q")
	a.publish("", "q", "1")
	call[*wire.BasicConsumeOK](a, &wire.BasicConsume{Queue: "q", Arguments: fields("x-consumer-timeout", 50)})
	a.expect("1")
	b.consume("q", 0)
	b.expect("1'")
	require.Contains(t, a.refused(wire.PreconditionFailed, nil).Text, "consumer-timeout")

	a.declare("short", "x-consumer-timeout", 50)
	a.publish("", "short", "2")
	a.get("short", false)
	a.refused(wire.PreconditionFailed, nil)
	require.Equal(t, "2'", a.drain("short"))
}

func lengthsInBytes(t *testing.T, a, b conn) {
	a.declare("dead")
	a.declare("q", "x-max-length-bytes", 10, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	a.publish("", "q", "aaaa bbbb cc d")
	require.EqualValues(t, 3, a.status("q").MessageCount)
	b.get("q", false)
	a.publish("", "q", "eeeeeee")
	require.EqualValues(t, 3, a.status("q").MessageCount, "a leased message does not count")
	b.send(&wire.BasicReject{DeliveryTag: 1, Requeue: true})
	b.status("q")
	require.Equal(t, "cc d eeeeeee", a.drain("q"))
	require.Equal(t, "aaaa bbbb", a.drain("dead"))

	a.declare("strict", "x-max-length-bytes", 100, "x-overflow", "reject-publish")
	for range 3 { // the count follows the messages that come and go
		a.publish("", "strict", strings.Repeat("12345 ", 25))
		require.EqualValues(t, 20, a.status("strict").MessageCount)
		b.get("strict", true)
		b.status("strict")
	}
}

func rejectedMessagesAreKept(t *testing.T, a, b conn) {
	a.declare("dead")
	a.declare("q", "x-max-length", 1, "x-overflow", "reject-publish-dlx", "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	call[*wire.ConfirmSelectOK](a, &wire.ConfirmSelect{})
	a.publish("", "q", "1 2")
	nack, _ := await[*wire.BasicNack](a)
	require.EqualValues(t, 2, nack.DeliveryTag)
	_, m := b.get("dead", true)
	require.Equal(t, "2", string(m.Body))
	reason, _ := m.Properties.Headers().Get("x-first-death-reason").Text()
	require.Equal(t, "maxlen", reason)
	require.Equal(t, "1", b.drain("q"))
}

func furtherKeysOfDeadLetters(t *testing.T, a, _ conn) {
	keys := func(key string) wire.Value {
		list, err := wire.NewArray(wire.StringValue(key))
		require.NoError(t, err)
		return wire.ArrayValue(list)
	}
	a.declare("q", "x-message-ttl", 0, "x-dead-letter-exchange", "amq.direct")
	a.declare("renamed", "x-message-ttl", 0, "x-dead-letter-exchange", "amq.direct", "x-dead-letter-routing-key", "new")
	for _, key := range []string{"open", "blind", "new"} {
		a.declare("to-" + key)
		a.bind("to-"+key, "amq.direct", key)
	}
	for _, queue := range []string{"q", "renamed"} {
		a.publishWith("", queue, queue, headers("CC", keys("open"), "BCC", keys("blind")))
		a.status(queue)
	}
	_, m := a.get("to-new", true)
	require.True(t, m.Properties.Headers().Has("CC"))
	deaths := fmt.Sprint(m.Properties.Headers().Get("x-death"))
	require.Contains(t, deaths, "open")
	require.NotContains(t, deaths, "blind")
	require.Equal(t, []string{"q", "q"}, []string{a.drain("to-open"), a.drain("to-blind")})
}

func commitMovesAMessage(t *testing.T, a, b conn) {
	a.declare("q")
	a.bind("q", "amq.direct", "again")
	a.publish("", "q", "1")
	a.status("q")
	call[*wire.TxSelectOK](b, &wire.TxSelect{})
	b.consume("q", 1)
	for _, step := range [][2]string{{"1", "2"}, {"2", "3"}} {
		d, _ := b.expect(step[0])
		b.publish("amq.direct", "again", step[1])
		b.send(&wire.BasicAck{DeliveryTag: d.DeliveryTag})
		call[*wire.TxCommitOK](b, &wire.TxCommit{})
	}
	b.expect("3")
	b.close()
	require.Equal(t, "3'", a.drain("q"))
}

func TestIdleConsumersShareTheMessages(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	publisher, first, second := r.dial(0), r.dial(0), r.dial(0)
	awaitIdle := func(consumers int32) {
		testcluster.Until(t, func() error {
			if n := r.servers[0].Broker().Admin(broker.ServerCaller()).PopsWaiting("q", "q", -1); n != consumers {
				return fmt.Errorf("%d consumers wait", n)
			}
			return nil
		})
	}
	publisher.declare("q")
	first.consume("q", 0)
	awaitIdle(1)
	second.consume("q", 0)
	for i, c := range []conn{first, second, first, second} {
		awaitIdle(2)
		publisher.publish("", "q", fmt.Sprint(i))
		c.expect(fmt.Sprint(i))
	}
	awaitIdle(2)
	call[*wire.TxSelectOK](publisher, &wire.TxSelect{})
	publisher.publish("", "q", "a b c d")
	call[*wire.TxCommitOK](publisher, &wire.TxCommit{})
	first.expect("a b")
	await[*wire.BasicDeliver](second)
}
